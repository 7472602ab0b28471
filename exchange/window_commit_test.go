package exchange

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fetch"
)

// breakCommit deletes the directory for complete blobs, so that the next Commit fails at its
// rename.
func breakCommit(t *testing.T, dir string) {
	t.Helper()
	if err := os.RemoveAll(filepath.Join(dir, "blobs", "sha512")); err != nil {
		t.Fatal(err)
	}
}

// uncommitted starts a node that verifies a blob and then fails to commit it. It returns the node,
// its data directory, and the handle of a client that has opened the blob.
func uncommitted(t *testing.T, o *fakeOrigin, w fetch.Request) (n *node, dir string, h *Handle) {
	t.Helper()
	dir = t.TempDir()
	o.gate = make(chan struct{})
	n = startNode(t, nodeConfig{zone: "a", origin: o, dir: dir, edit: shortLinger})
	opened := make(chan *Handle)
	go func() {
		h, err := n.Open(t.Context(), w)
		if err != nil {
			t.Error(err)
		}
		opened <- h
	}()
	testkit.Eventually(t, "a request at the origin", func() bool { return o.open.Load() > 0 })
	breakCommit(t, dir)
	close(o.gate)
	if h = <-opened; h == nil {
		t.FailNow()
	}
	t.Cleanup(func() { _ = h.Close() })
	p := n.pulls.get(nameOf(w.Digest))
	testkit.Eventually(t, "the disk to fail", func() bool { return p.status().Streamed })
	return n, dir, h
}

func (h *Handle) readAll(t *testing.T, off, n int64) []byte {
	t.Helper()
	r, err := h.Reader(off, n)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	got, err := io.ReadAll(struct{ io.Reader }{r})
	if err != nil {
		t.Errorf("from %d: %d bytes, %v", off, len(got), err)
	}
	return got
}

// If a verified blob cannot be made durable, its readers still get all of it, and nothing of it
// stays on disk.
func TestFailedCommitKeepsReaders(t *testing.T) {
	for _, size := range []int{900_000, 20<<20 + 5} {
		data, d := content(size, 18)
		o := newOrigin(data)
		n, dir, h := uncommitted(t, o, want(d, int64(size)))
		stays, err := h.Reader(0, -1) // keeps the pull alive
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for range 3 {
			wg.Go(func() {
				if !bytes.Equal(h.readAll(t, 0, -1), data) {
					t.Error("wrong bytes")
				}
			})
		}
		wg.Wait()
		if got := h.readAll(t, int64(size/2), 1000); !bytes.Equal(got, data[size/2:size/2+1000]) {
			t.Error("wrong bytes in the middle")
		}
		if c := copies(o, data); c != "1.0000" {
			t.Errorf("the origin sent %s copies", c)
		}
		_ = stays.Close()
		_ = h.Close()
		n.keepsNothing(d)
		testkit.Eventually(t, "the blob to leave the disk", func() bool {
			left, _ := filepath.Glob(filepath.Join(dir, "*", "sha512", "*"))
			return len(left) == 0
		})
		n.mustPull(want(d, int64(size)), data) // the disk works again
		testkit.Eventually(t, "the stored blob", func() bool { info, err := n.st.Stat(nameOf(d)); return err == nil && info.Complete })
		testkit.Eventually(t, "the end of the shortage in the status", func() bool { return n.Status().NotKept == nil })
	}
}

// After a failed commit, pieces that the disk has lost are fetched again, and peers get none of
// the blob.
func TestPiecesLostAfterFailedCommit(t *testing.T) {
	data, d := content(20<<20+5, 19)
	o := newOrigin(data)
	n, dir, h := uncommitted(t, o, want(d, int64(len(data))))
	b := startNode(t, nodeConfig{zone: "a", origin: o})
	mesh(t, n, b)
	p := n.pulls.get(nameOf(d))
	ps := p.state.pieces.layout.PieceSize
	f, err := os.OpenFile(filepath.Join(dir, "partial", "sha512", nameOf(d).Encoded()), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range []int64{3, 4, 9} {
		if _, err := f.WriteAt(make([]byte, 10), i*ps+ps/2); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if code, err := get(b, n, d, 0); err != nil || code == http.StatusOK {
		t.Errorf("a peer gets status %d, %v", code, err)
	}
	if got := h.readAll(t, 0, -1); !bytes.Equal(got, data) {
		t.Error("wrong bytes")
	}
	if sent := o.sent.Load(); sent < int64(len(data))+3*ps || sent > 2*int64(len(data)) {
		t.Errorf("the origin sent %d bytes for a blob of %d and three lost pieces", sent, len(data))
	}
}

// If the commit fails and there is no memory to fetch pieces again, readers get what the file still
// has, and nothing else.
func TestFailedCommitWithoutMemory(t *testing.T) {
	data, d := content(5<<20, 21)
	o := newOrigin(data)
	o.gate, o.before = make(chan struct{}), 1<<20
	dir := t.TempDir()
	n := startNode(t, nodeConfig{zone: "a", origin: o, dir: dir, edit: func(c *Config) { c.StreamBytes = 1 }})
	h, err := n.Open(t.Context(), want(d, int64(len(data))))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	r, err := h.Reader(0, -1)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	file := openToDamage(t, partialPath(dir, d))
	breakCommit(t, dir)
	close(o.gate)
	<-h.pull.finished
	if !bytes.Equal(h.readAll(t, 0, -1), data) {
		t.Error("wrong bytes")
	}
	flipByte(t, file, 2<<20)
	if got, err := io.Copy(io.Discard, r); got != 2<<20 || !errors.Is(err, store.ErrCorrupt) {
		t.Errorf("after damage: %d bytes, %v", got, err)
	}
}

// Fetch returns the disk's error if the commit fails.
func TestFetchReturnsCommitError(t *testing.T) {
	data, d := content(5<<20, 20)
	o := newOrigin(data)
	o.gate = make(chan struct{})
	dir := t.TempDir()
	n := startNode(t, nodeConfig{zone: "a", origin: o, dir: dir})
	failed := make(chan error, 1)
	go func() { failed <- n.Fetch(t.Context(), want(d, int64(len(data))), nil) }()
	testkit.Eventually(t, "a request at the origin", func() bool { return o.open.Load() > 0 })
	breakCommit(t, dir)
	close(o.gate)
	if err := <-failed; !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
	if info, err := n.st.Stat(nameOf(d)); err == nil {
		testkit.Eventually(t, "the blob to leave the disk", func() bool { _, err = n.st.Stat(nameOf(d)); return errors.Is(err, store.ErrNotFound) })
		t.Logf("was %+v", info)
	}
}

// Each kind of disk error has a remedy of its own.
func TestRemedies(t *testing.T) {
	seen := make(map[string]bool)
	for _, row := range remedies {
		for _, err := range row.errs {
			if got := remedy(&os.PathError{Op: "write", Path: "x", Err: err}); got != row.do {
				t.Errorf("%v: %s", err, got)
			}
		}
		if seen[row.do] || row.do == remedy(io.ErrUnexpectedEOF) {
			t.Errorf("%q is the remedy for two kinds of errors", row.do)
		}
		seen[row.do] = true
	}
}
