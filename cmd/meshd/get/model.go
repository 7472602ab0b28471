package get

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/origin/file"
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
	// MakeRoom allows deleting the old files first, if both revisions do not fit on the disk.
	MakeRoom bool
	// Progress returns what shows the download of one file, or of all small ones.
	Progress func(name string) Progress
	Note     func(s string)

	// For tests.
	hub      string
	free     func() int64
	oneByOne bool // no file counts as small
}

// Run downloads the files that the target lacks, and moves them there when all are complete. Errors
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
	r := revision{repository: name.Repository, source: m.newSource()}
	if r.commit, r.all, err = r.source.list(ctx, r.repository, name.Tag, m.header().Get("Authorization")); err != nil {
		return err
	}
	if r.wanted, err = m.selectFiles(r.all); err != nil {
		return err
	}
	dir := filepath.Clean(m.Target)
	open := func(dir string) (*stage, error) { return openStage(dir, r.repository) }
	s, waited, err := waitFor(ctx, open, dir, m.Note)
	if err != nil {
		lacks := func(f hub.Listed) bool { return ctx.Err() != nil || !isAt(ctx, f, filepath.Join(dir, f.Path)) }
		if slices.ContainsFunc(r.wanted, lacks) {
			return err
		}
		return nil // a complete model may be read-only
	}
	defer s.close()
	return m.fill(ctx, r, readFolder(dir, r.repository), s, waited)
}

// revision is a commit of a repository, and where its files come from.
type revision struct {
	repository, commit string
	all, wanted        []hub.Listed
	source             *modelSource
}

// selectFiles returns the files that the user wants.
func (m *Model) selectFiles(all []hub.Listed) (wanted []hub.Listed, err error) {
	for _, f := range all {
		// Somebody may have uploaded a directory with our record in it.
		if !m.Files.Match(f.Path) || strings.HasPrefix(filepath.Clean(f.Path), ownDir+"/") {
			continue
		}
		if !filepath.IsLocal(f.Path) {
			return nil, fmt.Errorf("the hub names a file %q outside of the model", f.Path)
		}
		wanted = append(wanted, f)
	}
	if len(wanted) == 0 {
		return nil, &Error{Code: ExitNotFound, Err: errors.New("no file of this name")}
	}
	return wanted, nil
}

// fill updates a folder to a revision. A process that has waited for another one trusts the record
// instead of hashing the files. Otherwise all ranks of a job would hash the whole model, one after
// the other.
func (m *Model) fill(ctx context.Context, r revision, d *folder, s *stage, waited bool) error {
	if err := s.keepOnly(r.all); err != nil {
		return err
	}
	var missing, present []hub.Listed
	for _, f := range r.wanted {
		dropPart(d.path(f.Path)) // older releases download into the folder itself
		if waited && d.untouched(f) || isAt(ctx, f, d.path(f.Path)) {
			present = append(present, f)
		} else {
			missing = append(missing, f)
		}
	}
	stale, suspect := d.leftovers(ctx, r.all, m.Files.Match)
	tight, err := m.checkRoom(d, s, missing, stale)
	if err != nil {
		return err
	}
	if tight {
		if err := r.source.probe(ctx, m.request(r, missing[0])); err != nil {
			return err
		}
		m.Note("no room for both revisions: deleting the old files first; the model is incomplete until the download ends")
		if i := slices.IndexFunc(present, isConfig); i >= 0 && os.Rename(d.path(configFile), s.path(present[i])) == nil {
			missing = append(missing, present[i])
			present = slices.Delete(present, i, i+1)
		}
		if err := d.deleteFiles(replaced(missing, stale)); err != nil {
			return err
		}
	}
	install := func() error { return d.install(s, missing, present, stale) }
	if err := m.getFiles(ctx, r, s, missing, install); err != nil {
		return err
	}
	m.noteFiles("deleted files of another revision", stale)
	m.noteFiles("kept files that are not part of this revision", suspect)
	return s.keepOnly(nil)
}

// noteFiles shows a message with the first few of names, unless there are none.
func (m *Model) noteFiles(what string, names []string) {
	const most = 10
	if len(names) > most {
		m.Note(fmt.Sprintf("%s: %q and %d more", what, names[:most], len(names)-most))
	} else if len(names) > 0 {
		m.Note(fmt.Sprintf("%s: %q", what, names))
	}
}

func (m *Model) header() http.Header {
	h := http.Header{}
	if m.Token != "" {
		h.Set("Authorization", "Bearer "+m.Token)
	}
	return h
}

// request returns what a modelSource needs to find f.
func (m *Model) request(r revision, f hub.Listed) File {
	at := "/" + strings.TrimPrefix(r.repository, "models/") + "/resolve/" + r.commit + "/" + (&url.URL{Path: f.Path}).EscapedPath()
	return File{URL: at, Header: m.header(), version: f.SHA256, small: f.Size <= smallFile}
}

// verifySmall checks a file against its git object ID, and deletes it if it is wrong. A hub may
// compress such a file without being asked, so verifySmall unpacks gzip.
func verifySmall(ctx context.Context, f hub.Listed, path string) error {
	if isAt(ctx, f, path) {
		return nil
	}
	if data, err := gunzip(path, f.Size+1); err == nil && hub.GitName(data) == f.Git {
		return atomicfile.Write(path, data, 0o644)
	}
	_ = os.Remove(path)
	return &Error{Code: ExitDigest, Err: fmt.Errorf("digest mismatch: want git object %s of %d bytes", f.Git, f.Size)}
}

// gunzip returns up to limit bytes of the content of a gzip file.
func gunzip(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, limit))
}
