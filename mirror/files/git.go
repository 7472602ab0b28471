package files

import (
	"bytes"
	"context"
	"io"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/fetch"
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

// rememberGit keeps what sealByGit needs. The last range of a file may complete it after its client
// has left.
func (f *Files) rememberGit(name digest.Digest, src source) {
	if src.git.hex != "" {
		src.request.Header = nil
		src.spare = nil
		f.gitFiles.Add(name, src)
	}
}

// sealByGit reports whether a file is right, if its name in git decides that.
//
// A name that is not proven comes from an ETag, and caches of the hub may take the plain SHA-1 for
// that, or anything else. So a file that matches neither is read once more. If the bytes are the same,
// this hub's ETags say nothing about the content.
func (f *Files) sealByGit(ctx context.Context, name digest.Digest, stored io.Reader) (right, decided bool) {
	src, ok := f.sources.Peek(name)
	if !ok {
		src, _ = f.gitFiles.Get(name)
	}
	if src.git.hex == "" {
		return false, false
	}
	first := verified.Git(src.git.hex, src.version.Size)
	plain := verified.SHA1(src.git.hex)
	_, err := io.Copy(io.MultiWriter(first, plain), stored)
	switch {
	case err != nil:
		return false, false
	case first.Check() == nil, !src.git.proven && plain.Check() == nil:
		return true, true
	case src.git.proven, f.otherETags.Load():
		return false, src.git.proven
	}
	second := verified.Git(src.git.hex, src.version.Size)
	err = f.readAgain(ctx, src, second)
	if err != nil {
		return false, false
	}
	same := bytes.Equal(first.Sum(nil), second.Sum(nil))
	if same {
		f.otherETags.Store(true)
	}
	return false, !same
}

// readAgain writes a small file from the hub to w. A client may be waiting meanwhile.
func (f *Files) readAgain(ctx context.Context, src source, w io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	server := &openFile{version: &fileVersion{files: f, source: src}}
	body, err := server.Open(ctx, fetch.Request{})
	if err != nil {
		return err
	}
	defer body.Close()
	return body.WriteRange(ctx, w, 0, body.Size())
}
