package setup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
)

// A user who has forgotten sudo gets only that message, without notes and diffs. But some users
// may run setup without sudo, because the files are their own or nothing changes. So setup first
// computes the edits, and checks the permissions for those.

// needsRootError says that only root may read or change a file.
type needsRootError struct{ cause error }

func (e needsRootError) Error() string { return "run this command with sudo (" + e.cause.Error() + ")" }
func (e needsRootError) Unwrap() error { return e.cause }

// needsRoot returns the error for a file that this user may not change.
func needsRoot(path string) error {
	return needsRootError{fmt.Errorf("%s: %w", path, fs.ErrPermission)}
}

// withSudoAdvice turns a denied permission into a needsRootError, unless this is root.
func withSudoAdvice(err error) error {
	var denied *fs.PathError
	if os.Geteuid() == 0 || !errors.Is(err, fs.ErrPermission) || !errors.As(err, &denied) {
		return err
	}
	return needsRoot(denied.Path)
}

// isPermitted reports whether this user may write an edit.
func (e edit) isPermitted() bool {
	if e.link {
		return !e.changes() || cli.MayWriteIn(filepath.Dir(e.path))
	}
	return !e.changes() || cli.MayWriteIn(filepath.Dir(target(e.path)))
}

// heldOutput buffers what is written to it until release is called.
type heldOutput struct {
	to   io.Writer
	held *bytes.Buffer // nil after release
}

func (o *heldOutput) Write(p []byte) (int, error) {
	if o.held != nil {
		return o.held.Write(p)
	}
	return o.to.Write(p)
}

func (o *heldOutput) release() {
	if o.held != nil {
		_, _ = o.held.WriteTo(o.to) // a closed output fails the next Write too
		o.held = nil
	}
}

// exact returns the writer for a diff, which has to keep the line ends of its file. It is like
// safetext.Exact, also for output that has been held and released.
func exact(w io.Writer) io.Writer {
	if out, ok := w.(*heldOutput); ok && out.held == nil {
		w = out.to
	}
	return safetext.Exact(w)
}

// holdingOutput runs a setup. Its output appears after checkPermission, or else at its end. If the
// setup needs root, the error is all that the user sees.
func holdingOutput(std cli.Streams, setUp func(cli.Streams) error) error {
	out := &heldOutput{std.Out, new(bytes.Buffer)}
	err := withSudoAdvice(setUp(cli.Streams{Out: out, Err: std.Err}))
	if !errors.As(err, new(needsRootError)) {
		out.release()
	}
	return err
}

// checkPermission returns an error unless this user may write all edits. Otherwise it releases the
// output.
func (c *common) checkPermission(std cli.Streams, edits []edit) error {
	for _, e := range edits {
		if !c.DryRun && !e.isPermitted() {
			return needsRoot(e.path)
		}
	}
	if out, ok := std.Out.(*heldOutput); ok {
		out.release()
	}
	return nil
}
