package hub

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/meshd-project/meshd/internal/retryafter"
	"github.com/meshd-project/meshd/mirror/names"
)

// Listed is a file in the list that List returns.
type Listed struct {
	Path        string
	Size        int64
	SHA256, Git string // one of them: the digest of the content in hex, or the name of a small file in git
}

// List asks a hub, or a node in its place, which commit a revision is and which files it has. repository is
// as in Revision.
func List(ctx context.Context, at *url.URL, transport http.RoundTripper, repository, revision, authorization string) (commit string, files []Listed, err error) {
	r, ok := parseRepository(repository)
	if !ok {
		return "", nil, errors.New("invalid name of a repository")
	}
	resolver := names.New(names.Config{MaxGrants: maxRevisions, MaxTags: maxRevisions}, nil)
	defer resolver.Close()
	s, err := New(Config{URL: at, Transport: transport}, resolver, nil).load(ctx, r, revision, authorization)
	if err != nil {
		return "", nil, err
	}
	for _, e := range s.files {
		f := e.locate(r, s.commit)
		files = append(files, Listed{Path: e.path, Size: e.size, SHA256: f.SHA256, Git: f.Git})
	}
	return s.commit, files, nil
}

// StatusOf returns the status with which the hub has refused a request of List, 0 for another error.
func StatusOf(err error) int {
	var no *answer
	if errors.As(err, &no) {
		return no.status
	}
	return 0
}

// TryAgain reports whether a request of List may work later, and how long the hub has asked to wait.
func TryAgain(err error) (wait time.Duration, again bool) {
	var no *answer
	if !errors.As(err, &no) || !no.temporary() {
		return 0, false
	}
	return retryafter.Of(no.header), true
}

// load asks the hub for all files of a revision. Only the hub's paged list (tree) is sure to have
// all of them.
func (h *Hub) load(ctx context.Context, r repository, name, auth string) (*snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	if _, err := h.get(ctx, r.api()+"/revision/"+url.PathEscape(name)+"?blobs=true", auth); err != nil {
		return nil, fmt.Errorf("ask about %s at %s: %w", r, name, err)
	}
	commit := h.names.CommitOf(r.ref(), name)
	if commit == "" {
		return nil, fmt.Errorf("%w: no commit for %s at %s", errAnswer, r, name)
	}
	query := url.Values{"recursive": {"true"}, "expand": {"false"}}
	for query != nil && !h.memory.complete(r, commit) {
		var err error
		if query, err = h.get(ctx, r.api()+"/tree/"+commit+"?"+query.Encode(), auth); err != nil {
			return nil, fmt.Errorf("list the files of %s at %s: %w", r, name, err)
		}
	}
	s := h.memory.snapshot(r, commit)
	if !s.complete {
		return nil, fmt.Errorf("%w: the list of files of %s lacks some; if the repository is gated, give a token with access", errAnswer, r)
	}
	return s, nil
}

// loadTimeout is how long the hub may take to list all files of a revision.
const loadTimeout = 5 * time.Minute

// get is like fetch, for a question that this node asks by itself. It returns the query for the
// next page, if there is one.
func (h *Hub) get(ctx context.Context, path, auth string) (next url.Values, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, path, nil)
	if err != nil {
		return nil, err
	}
	if auth != "" {
		r.Header.Set("Authorization", auth)
	}
	a, err := h.fetch(ctx, r, parsePath(hubPath(r)), nil)
	switch {
	case err != nil:
		return nil, err
	case a == nil || a.status != http.StatusOK:
		return nil, errAnswer
	}
	return nextPage(a.header), nil
}
