package files

import (
	"io"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/verified"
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
// bytes come again, this hub's ETags say nothing about the content.
type gitChecks struct {
	// names outlasts the sources, because a range may complete a file after its client has left.
	names *lru.Cache[digest.Digest, gitName]

	mu      sync.Mutex // guards the fields below
	etags   etags
	refused *lru.Cache[string, struct{}] // name and hash of the files that did not match their ETags
}

func newGitChecks() *gitChecks {
	return &gitChecks{names: lrucache.New[digest.Digest, gitName](maxSources), refused: lrucache.New[string, struct{}](maxSources)}
}

// etags is what the hub's ETags have turned out to be.
type etags uint8

const (
	untried etags = iota
	hashes
	opaque
)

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
		g.etags = max(g.etags, hashes)
		return true, true
	case g.etags == opaque, g.refused.Contains(got):
		g.etags = opaque
		return false, false
	case g.etags == untried && swarm.LayoutOf(stored.Size()).Pieces() > 1:
		return false, false // the client has got a part, so an uncertain mismatch would fail its download
	}
	g.refused.Add(got, struct{}{})
	return false, true
}
