package main

import (
	"cmp"
	"io"
	"os"
	"path"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/get"
	"github.com/meshd-project/meshd/internal/textfile"
	"github.com/meshd-project/meshd/mirror/origin/file"
	"github.com/meshd-project/meshd/seed/preheat"
)

// modelScheme begins the name of a model or dataset.
const modelScheme = "hf://"

func isModel(url string) bool { return strings.HasPrefix(url, modelScheme) }

// modelFlags are the flags of commands that get models from the hub.
type modelFlags struct {
	Include   []string `placeholder:"PATTERN" help:"Download only the files of a model that match this pattern, such as *.safetensors. May be repeated (default: all files)."`
	Exclude   []string `placeholder:"PATTERN" help:"Skip the files of a model that match this pattern. May be repeated."`
	TokenFile string   `placeholder:"FILE" help:"File with a token for private and gated models."`
}

// maxToken is the maximum size of a file with a token in bytes.
const maxToken = 64 << 10

// token returns the content of --token-file.
func (f modelFlags) token() (string, error) {
	if f.TokenFile == "" {
		return "", nil
	}
	data, err := textfile.Read(f.TokenFile, maxToken)
	if err != nil {
		return "", cli.Usagef("--token-file: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

// modelToken returns the token in --token-file, or else in HF_TOKEN.
func (g *getCommand) modelToken() (string, error) {
	token, err := g.token()
	return cmp.Or(token, strings.TrimSpace(os.Getenv("HF_TOKEN"))), err
}

// modelTarget returns the directory for a model: that of --output, or one with the model's name.
func (g *getCommand) modelTarget(url string) (dir, shown string) {
	shown = strings.TrimPrefix(url, modelScheme)
	if g.Output != "" && len(g.URL) == 1 {
		return g.Output, shown
	}
	id, _, _ := strings.Cut(shown, "@")
	return path.Join(g.Output, path.Base(id)), shown
}

// model returns the download of a model, which goes through the node if one answers.
func (g *getCommand) model(url, target, token string, events io.Writer, client *file.Client, note func(string)) *get.Model {
	m := &get.Model{
		Name: strings.TrimPrefix(url, modelScheme), Files: preheat.Patterns{Include: g.Include, Exclude: g.Exclude}, Target: target, Node: g.MirrorAddr, Token: token,
		Client: client, Limit: g.limiter(), MakeRoom: g.MakeRoom, Note: note,
		Progress: func(name string) get.Progress { return get.NewProgress(events, g.JSON, name) },
	}
	if g.Alone {
		m.Node = ""
	}
	return m
}
