package get

import (
	"cmp"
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

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/seed/file"
	"github.com/meshd-project/meshd/seed/preheat"
)

// hubURL is the hub that models come from if there is no node.
const hubURL = "https://huggingface.co"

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
	base, commit, files, err := m.list(ctx, repository, name.Tag)
	if err != nil {
		return err
	}
	page := base + "/" + strings.TrimPrefix(repository, "models/")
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
		if err := m.getFile(ctx, at, f); err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	if !found {
		return &Error{Code: ExitNotFound, Err: errors.New("no file of this name")}
	}
	return nil
}

// list asks the node for the files of a revision, or the hub itself if no node answers. base is the
// address of the one that answered.
func (m *Model) list(ctx context.Context, repository, revision string) (base, commit string, files []hub.Listed, err error) {
	bases := []string{cmp.Or(m.hub, hubURL)}
	if m.Node != "" {
		bases = append([]string{"http://" + m.Node + hub.Prefix}, bases...)
	}
	for i, base := range bases {
		at, err := url.Parse(base)
		if err != nil {
			return "", "", nil, &Error{Code: 2, Err: errors.New("--mirror-addr is not HOST:PORT")}
		}
		for tries := 1; ; tries++ {
			commit, files, err = hub.List(ctx, at, m.Client, repository, revision, m.header().Get("Authorization"))
			wait, again := hub.TryAgain(err)
			if !again || tries > maxFailures || !sleep.For(ctx, max(wait, minRetryDelay<<tries)) {
				break
			}
			m.Note(fmt.Sprintf("the hub is busy, trying again: %v", err))
		}
		if err != nil && i+1 < len(bases) && ctx.Err() == nil && hub.StatusOf(err) == 0 {
			m.Note("from the hub: the node does not answer")
			continue
		}
		return base, commit, files, listError(err)
	}
	return "", "", nil, errors.New("no hub") // not reached: the last base returns
}

// listError gives an answer of the hub that is no list of files its exit code.
func listError(err error) error {
	switch hub.StatusOf(err) {
	case 0:
		return err
	case http.StatusNotFound:
		return &Error{Code: ExitNotFound, Err: err}
	case http.StatusUnauthorized:
		return &Error{Code: ExitDenied, Err: errors.New("there is no such repository, or it needs a token (--token-file, or HF_TOKEN)")}
	case http.StatusForbidden:
		return &Error{Code: ExitDenied, Err: err}
	}
	return &Error{Code: 1, Err: err}
}

func (m *Model) header() http.Header {
	h := http.Header{}
	if m.Token != "" {
		h.Set("Authorization", "Bearer "+m.Token)
	}
	return h
}

// getFile downloads one file, unless it is there already.
func (m *Model) getFile(ctx context.Context, at string, f hub.Listed) error {
	target := filepath.Join(m.Target, filepath.FromSlash(f.Path))
	if isAt(f, target) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return &Error{Code: ExitDisk, Err: err}
	}
	j := &Job{
		File: File{URL: at, Header: m.header()}, Sources: []Source{Direct{m.Client}}, Target: target,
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
