package files

import (
	"io"

	"github.com/meshd-project/meshd/internal/verified"
)

// Small files of the hub have no SHA-256. They are compared with their names in git, by the node that reads
// them from the hub and by the one that gives them to a client.

// checkGit wraps a response that has the whole file. If the file has a name in git and does not match
// it, the result fails instead of returning the last bytes.
func (s source) checkGit(body io.ReadCloser) io.ReadCloser {
	if s.git == "" {
		return body
	}
	return verified.Body(body, s.version.Size, verified.Git(s.git, s.version.Size))
}

// heldBack is how many bytes of a small file a client gets only after all of it is checked.
const heldBack = 64 << 10

// checkedWriter writes a file to a client, and holds back its end until finish has checked the whole.
type checkedWriter struct {
	to   io.Writer
	hash verified.Sum
	held []byte
}

func (w *checkedWriter) Write(p []byte) (int, error) {
	_, _ = w.hash.Write(p)
	w.held = append(w.held, p...)
	if len(w.held) < 2*heldBack {
		return len(p), nil
	}
	return len(p), w.send(len(w.held) - heldBack)
}

func (w *checkedWriter) send(n int) error {
	_, err := w.to.Write(w.held[:n])
	w.held = append(w.held[:0], w.held[n:]...)
	return err
}

func (w *checkedWriter) finish() error {
	if err := w.hash.Check(); err != nil {
		return err
	}
	return w.send(len(w.held))
}
