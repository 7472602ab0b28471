package exchange

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

const testPiece = swarm.MinPieceSize

func partialPath(dir string, d digest.Digest) string {
	return filepath.Join(dir, "partial", "sha512", nameOf(d).Encoded())
}

func completePath(dir string, d digest.Digest) string {
	return filepath.Join(dir, "blobs", "sha512", nameOf(d).Encoded())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openToDamage(t *testing.T, name string) *os.File {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	must(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func flipByte(t *testing.T, f *os.File, at int64) {
	t.Helper()
	b := make([]byte, 1)
	_, err := f.ReadAt(b, at)
	must(t, err)
	_, err = f.WriteAt([]byte{^b[0]}, at)
	must(t, err)
}

// halfPulled is a node that fetches a blob of eight pieces without a client. The origin has sent four,
// and sends the others when its gate is closed.
type halfPulled struct {
	*node
	o       *fakeOrigin
	dir     string
	data    []byte
	want    fetch.Request
	file    *os.File
	fetched chan error
}

func startHalfPulled(t *testing.T, isFile bool) *halfPulled {
	t.Helper()
	data, d := content(8*testPiece, 70)
	h := &halfPulled{o: newOrigin(data), dir: t.TempDir(), data: data, want: want(d, int64(len(data))), fetched: make(chan error, 1)}
	if isFile {
		d = store.File([]byte("v1"))
		h.o.blobs[d], h.want = data, fileWant(d, int64(len(data)), "a")
	}
	h.o.gate, h.o.before = make(chan struct{}), 4*testPiece
	h.node = startNode(t, nodeConfig{zone: "a", seed: true, origin: h.o, dir: h.dir})
	go func() { h.fetched <- h.Fetch(t.Context(), h.want, nil) }()
	testkit.Eventually(t, "four pieces", func() bool { info, _ := h.st.Stat(nameOf(d)); return info.Have == 4*testPiece })
	h.file = openToDamage(t, partialPath(h.dir, d))
	return h
}

// checkStored checks that the fetch ends with the right blob on disk, and that only the lost pieces
// came twice.
func (h *halfPulled) checkStored(t *testing.T, lost int) {
	t.Helper()
	must(t, <-h.fetched)
	if got, err := os.ReadFile(completePath(h.dir, h.want.Digest)); err != nil || !bytes.Equal(got, h.data) {
		t.Errorf("the complete blob is wrong: %v", err)
	}
	if got, want := h.o.sent.Load(), int64(len(h.data)+lost*testPiece); got != want {
		t.Errorf("the origin sent %d bytes, want %d", got, want)
	}
}

// Whatever happens to the file of an arriving blob, and whoever reads it first: all get the right bytes.
func TestDamagedPiecesAreFetchedAgain(t *testing.T) {
	damages := map[string]struct {
		do   func(*testing.T, *os.File)
		lost int
	}{
		"first byte":     {func(t *testing.T, f *os.File) { flipByte(t, f, 0) }, 1},
		"two pieces":     {func(t *testing.T, f *os.File) { flipByte(t, f, testPiece+7); flipByte(t, f, 4*testPiece-1) }, 2},
		"file cut short": {func(t *testing.T, f *os.File) { must(t, f.Truncate(testPiece+7)) }, 3},
		"file longer":    {func(t *testing.T, f *os.File) { must(t, f.Truncate(9*testPiece)) }, 0},
	}
	readers := map[string]func(*testing.T, *halfPulled){
		"nobody": func(_ *testing.T, h *halfPulled) { close(h.o.gate) },
		"a client": func(_ *testing.T, h *halfPulled) {
			close(h.o.gate)
			h.mustPull(h.want, h.data)
		},
		"ranges": func(t *testing.T, h *halfPulled) {
			handle, err := h.Open(t.Context(), h.want)
			must(t, err)
			defer handle.Close()
			close(h.o.gate)
			for _, off := range []int64{testPiece, 4*testPiece - 100, 0} {
				var got bytes.Buffer
				if err := handle.WriteRange(t.Context(), &got, off, 100); err != nil || !bytes.Equal(got.Bytes(), h.data[off:off+100]) {
					t.Errorf("wrong bytes at %d: %v", off, err)
				}
			}
		},
	}
	for kind, isFile := range map[string]bool{"layer": false, "file": true} {
		for what, damage := range damages {
			for who, read := range readers {
				t.Run(kind+", "+what+", "+who, func(t *testing.T) {
					h := startHalfPulled(t, isFile)
					damage.do(t, h.file)
					read(t, h)
					h.checkStored(t, damage.lost)
				})
			}
		}
	}
}

// A peer never gets all of a damaged piece, so it blames nobody. It gets the piece once that is repaired.
func TestPeerGetsNoDamagedPiece(t *testing.T) {
	h := startHalfPulled(t, false)
	flipByte(t, h.file, 2*testPiece-1)
	b := startNode(t, nodeConfig{zone: "a"})
	mesh(t, h.node, b)
	testkit.Eventually(t, "the repair", func() bool {
		_, _ = get(b, h.node, h.want.Digest, 1)
		return h.st.Scrub().Corrupt == 1
	})
	close(h.o.gate)
	b.mustPull(h.want, h.data)
	h.checkStored(t, 1)
}

// Blocks that the disk changes before their piece is complete reach no client.
func TestDamagedBlocksReachNoClient(t *testing.T) {
	data, d := content(8*testPiece, 71)
	o, dir := newOrigin(data), t.TempDir()
	o.gate, o.before = make(chan struct{}), 3*testBlock
	n := startNode(t, nodeConfig{zone: "a", origin: o, dir: dir})
	h, err := n.Open(t.Context(), want(d, int64(len(data))))
	must(t, err)
	defer h.Close()
	h.readAll(t, 0, 3*testBlock)
	flipByte(t, openToDamage(t, partialPath(dir, d)), testBlock)
	c, ended := writeRange(t.Context(), h, 0, 2*testBlock)
	testkit.Eventually(t, "the damage to be found", func() bool {
		h.pull.state.mu.Lock()
		defer h.pull.state.mu.Unlock()
		return h.pull.state.arrivals[0].damaged
	})
	close(o.gate)
	if err := <-ended; err != nil || !bytes.Equal(c.data.Bytes(), data[:2*testBlock]) {
		t.Errorf("wrong bytes: %v", err)
	}
}

// A disk that damages a piece again and again counts as broken. The client gets the piece through memory.
func TestDiskThatKeepsDamagingIsGivenUp(t *testing.T) {
	h := startHalfPulled(t, false)
	handle, err := h.Open(t.Context(), h.want)
	must(t, err)
	defer handle.Close()
	r, err := handle.Reader(0, -1)
	must(t, err)
	defer r.Close()
	for range maxRepairs + 1 {
		flipByte(t, h.file, 5)
		if !bytes.Equal(handle.readAll(t, 0, 100), h.data[:100]) {
			t.Fatal("wrong bytes")
		}
	}
	if err := <-h.fetched; !errors.Is(err, store.ErrCorrupt) || h.Status().NotKept == nil {
		t.Errorf("the fetch: %v; the status: %+v", err, h.Status().NotKept)
	}
	flipByte(t, h.file, 2*testPiece)
	close(h.o.gate)
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, h.data) {
		t.Errorf("wrong bytes: %v", err)
	}
}

// If another file takes the place of an arriving one, it does not become the blob.
func TestReplacedFileIsNotCommitted(t *testing.T) {
	h := startHalfPulled(t, false)
	handle, err := h.Open(t.Context(), h.want)
	must(t, err)
	defer handle.Close()
	must(t, os.Remove(h.file.Name()))
	must(t, os.WriteFile(h.file.Name(), make([]byte, len(h.data)), 0o600))
	close(h.o.gate)
	if err := <-h.fetched; err == nil {
		t.Error("the blob counts as stored")
	}
	if !bytes.Equal(handle.readAll(t, 0, -1), h.data) {
		t.Error("wrong bytes")
	}
}

// changingClient takes an answer, and calls change before the first write after offset at.
type changingClient struct {
	got    []byte
	at     int
	change func()
}

func (c *changingClient) Write(p []byte) (int, error) {
	if len(c.got) >= c.at && c.change != nil {
		c.change()
		c.change = nil
	}
	c.got = append(c.got, p...)
	return len(p), nil
}

// An answer from a stored blob ends cleanly only with the right bytes, even if the file changes meanwhile.
func TestStoredBlobChangesDuringAnswer(t *testing.T) {
	data, d := content(16*copySize, 72)
	flip := func(at int64) func(*testing.T, *os.File) {
		return func(t *testing.T, f *os.File) { flipByte(t, f, at) }
	}
	for name, row := range map[string]struct {
		change func(*testing.T, *os.File) // when the client has 64 KiB
		want   error
	}{
		"in what is being sent": {flip(copySize - 1), nil},
		"further ahead":         {flip(2 * copySize), store.ErrCorrupt},
		"in the last byte":      {flip(int64(len(data) - 1)), store.ErrCorrupt},
		"cut short":             {func(t *testing.T, f *os.File) { must(t, f.Truncate(3*copySize)) }, store.ErrCorrupt},
		"only its permissions":  {func(t *testing.T, f *os.File) { must(t, f.Chmod(0o700)) }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			n, w := startNode(t, nodeConfig{zone: "a", origin: newOrigin(data), dir: dir}), want(d, int64(len(data)))
			must(t, n.Fetch(t.Context(), w, nil))
			n.mustPull(w, data) // all pieces have just been checked
			h, err := n.Open(t.Context(), w)
			must(t, err)
			defer h.Close()
			f := openToDamage(t, completePath(dir, d))
			c := &changingClient{at: 64 << 10, change: func() { row.change(t, f) }}
			err = h.WriteRange(t.Context(), c, 0, -1)
			if !errors.Is(err, row.want) || (len(c.got) == len(data)) != (err == nil) {
				t.Errorf("%d bytes, %v; want %v", len(c.got), err, row.want)
			}
			if !bytes.HasPrefix(data, c.got) {
				t.Error("the client has wrong bytes")
			}
			if err != nil {
				n.mustPull(w, data)
			}
		})
	}
}
