package get

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/seed/file"
	"github.com/meshd-project/meshd/seed/preheat"
)

// Model downloads the files of a model or dataset into a directory.
type Model struct {
	Name   string // [datasets/]OWNER/NAME[@REVISION]
	Files  preheat.Patterns
	Target string // a directory, which is created
	Node   string // HOST:PORT of the node's mirror; "" to ask the hub itself
	Token  string // for private and gated repositories; "" if there is none
	Client *file.Client
	Limit  *rate.Limiter // nil: no limit
	// Progress returns what shows the download of one file.
	Progress func(name string) Progress
	Note     func(s string)

	hub string // for tests
}

// Run downloads the files one after the other, and leaves out those that are there already. Errors
// are of type *Error.
func (m *Model) Run(ctx context.Context) error { return withExitCode(ctx, m.run(ctx)) }

func (m *Model) run(ctx context.Context) error {
	name, err := preheat.ParseImage("hf://"+m.Name, "")
	if err != nil {
		return &Error{Code: 2, Err: err}
	}
	if err := m.Files.Validate(); err != nil {
		return &Error{Code: 2, Err: err}
	}
	repository := name.Repository
	src := m.newSource()
	commit, files, err := src.list(ctx, repository, name.Tag, m.header().Get("Authorization"))
	if err != nil {
		return err
	}
	page := "/" + strings.TrimPrefix(repository, "models/")
	found := false
	for _, f := range files {
		if !m.Files.Match(f.Path) {
			continue
		}
		found = true
		if !filepath.IsLocal(f.Path) {
			return fmt.Errorf("the hub names a file %q outside of the model", f.Path)
		}
		at := page + "/resolve/" + commit + "/" + (&url.URL{Path: f.Path}).EscapedPath()
		if err := m.getFile(ctx, src, at, f); err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	if !found {
		return &Error{Code: ExitNotFound, Err: errors.New("no file of this name")}
	}
	return nil
}

func (m *Model) header() http.Header {
	h := http.Header{}
	if m.Token != "" {
		h.Set("Authorization", "Bearer "+m.Token)
	}
	return h
}

// getFile downloads one file, unless it is there already.
func (m *Model) getFile(ctx context.Context, src Source, at string, f hub.Listed) error {
	target := filepath.Join(m.Target, filepath.FromSlash(f.Path))
	if isAt(f, target) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return &Error{Code: ExitDisk, Err: err}
	}
	j := &Job{
		File: File{URL: at, Header: m.header(), version: f.SHA256}, Sources: []Source{src}, Target: target,
		Limit: m.Limit, Progress: m.Progress(target), Note: m.Note,
	}
	if f.SHA256 != "" {
		j.Digest = "sha256:" + f.SHA256
	}
	return j.Run(ctx)
}

// isAt reports whether a path has the content of a file.
func isAt(f hub.Listed, path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() != f.Size {
		return false
	}
	if f.SHA256 == "" {
		data, err := os.ReadFile(path)
		return err == nil && hub.GitName(data) == f.Git
	}
	opened, err := os.Open(path)
	if err != nil {
		return false
	}
	defer opened.Close()
	h := algorithms["sha256"]()
	_, err = io.Copy(h, opened)
	return err == nil && fmt.Sprintf("%x", h.Sum(nil)) == f.SHA256
}
