package files

import (
	"io"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/mirror/internal/verified"
)

// gitName is the name in git of a small file of the hub, which has no SHA-256. The node that reads such
// a file from the hub compares it with that name, and so does each node that stores it.
type gitName struct {
	hex    string
	proven bool // as in hub.File
}

// certain returns the name that the file has to match, or "".
func (g gitName) certain() string {
	if g.proven {
		return g.hex
	}
	return ""
}

// checkGit wraps a response that has the whole file. If the file does not match its name in git, the
// result fails instead of returning the last bytes.
func (s source) checkGit(body io.ReadCloser) io.ReadCloser {
	if !s.git.proven {
		return body
	}
	return verified.Body(body, s.version.Size, verified.Git(s.git.hex, s.version.Size))
}

// gitChecks compares complete files with their names in git. It is safe for concurrent use.
//
// A name that is not proven comes from an ETag. Caches of the hub may use the plain SHA-1 as the
// ETag, or anything else. So a file that matches neither hash is refused only once. If the same
// bytes come again, this hub's ETags say nothing about the content, and files that have only such a
// name are no longer shared.
type gitChecks struct {
	// names outlasts the sources, because a range may complete a file after its client has left.
	names *lru.Cache[digest.Digest, gitName]

	mu      sync.Mutex                   // guards the fields below
	opaque  bool                         // the hub's ETags have turned out to be no hashes
	refused *lru.Cache[string, struct{}] // name and hash of the files that did not match their ETags
}

func newGitChecks() *gitChecks {
	return &gitChecks{names: lrucache.New[digest.Digest, gitName](maxSources), refused: lrucache.New[string, struct{}](maxSources)}
}

// canCheck reports whether a file's name in git can tell whether the file is right.
func (g *gitChecks) canCheck(name gitName) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return name.proven || !g.opaque
}

// check compares a file with its name in git. decided is false if that name cannot tell whether
// the file is right.
func (g *gitChecks) check(name digest.Digest, stored *io.SectionReader) (right, decided bool) {
	want, ok := g.names.Get(name)
	if !ok {
		return false, false
	}
	git := verified.Git(want.hex, stored.Size())
	plain := verified.SHA1(want.hex)
	_, err := io.Copy(io.MultiWriter(git, plain), stored)
	if err != nil {
		return false, false
	}
	if want.proven {
		return git.Check() == nil, true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	got := name.String() + string(git.Sum(nil))
	switch {
	case git.Check() == nil, plain.Check() == nil:
		return true, true
	case g.refused.Contains(got):
		g.opaque = true
		return false, false
	}
	g.refused.Add(got, struct{}{})
	return false, true
}
