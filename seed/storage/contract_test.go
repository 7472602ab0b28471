package storage

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// smallPieces is the piece size of the blobs of sample, in bytes.
const smallPieces = 4 << 10

// sample returns size pseudo-random bytes, which are the same for each call with the same seed.
func sample(seed uint64, size int) []byte {
	var key [32]byte
	key[0] = byte(seed)
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(key).Read(b)
	return b
}

// outlineOf returns the outline of a blob with the content data, cut into pieces of smallPieces
// bytes.
func outlineOf(data []byte) store.Outline {
	o := store.Outline{Size: int64(len(data)), PieceSize: smallPieces, MediaType: "application/x-test"}
	for piece := range slices.Chunk(data, smallPieces) {
		o.Hashes = append(o.Hashes, sha256.Sum256(piece))
	}
	return o
}

// wantBlobs checks that a bucket has the given blobs under their digests, and that it returns the
// right errors for a blob that it does not have and for invalid names.
func wantBlobs(t *testing.T, b store.Backend, blobs ...[]byte) {
	for _, data := range blobs {
		wantBlob(t, b, digest.FromBytes(data), data)
	}
	for name, row := range map[string]struct {
		d    digest.Digest
		want error
	}{
		"absent":    {digest.FromString("absent"), store.ErrNotFound},
		"file":      {store.File([]byte("absent")), store.ErrNotFound},
		"no digest": {"sha256:../../../etc/passwd", store.ErrInvalid},
		"empty":     {"", store.ErrInvalid},
	} {
		o, err := b.Open(t.Context(), row.d)
		if !errors.Is(err, row.want) {
			t.Errorf("open %s: %v, want %v", name, err, row.want)
		}
		if err == nil {
			o.Close()
		}
	}
}

// wantBlob checks that a bucket has a blob with this content.
func wantBlob(t *testing.T, b store.Backend, d digest.Digest, data []byte) {
	t.Helper()
	o, err := b.Open(t.Context(), d)
	if err != nil {
		t.Errorf("open: %v", err)
		return
	}
	defer o.Close()
	if o.Size() != int64(len(data)) {
		t.Errorf("%d bytes instead of %d", o.Size(), len(data))
	}
	wantBytes(t, o, data)
}

func wantBytes(t *testing.T, o store.Object, data []byte) {
	t.Helper()
	size := int64(len(data))
	for _, span := range [][2]int64{{0, size}, {size / 3, size / 2}, {max(size-1, 0), size}, {0, min(size, 1)}, {smallPieces - 1, smallPieces + 1}} {
		off, end := min(span[0], size), min(span[1], size)
		got := make([]byte, end-off)
		n, err := o.ReadAt(got, off)
		if int64(n) != end-off || err != nil && err != io.EOF || !bytes.Equal(got, data[off:end]) {
			t.Errorf("bytes %d to %d: read %d, %v, equal: %v", off, end, n, err, bytes.Equal(got, data[off:end]))
		}
	}
	if n, err := o.ReadAt(make([]byte, 10), size); n != 0 || err != io.EOF {
		t.Errorf("read at the end: %d, %v", n, err)
	}
	if n, err := o.ReadAt(make([]byte, size+10), 0); int64(n) != size || err != io.EOF {
		t.Errorf("read past the end: %d of %d, %v", n, size, err)
	}
}

// A blob is stored completely or not at all, and only under its own name, even if many calls store
// it at once. What does not match its name is refused. After a Drop an open blob still returns its
// bytes, or fails.
func TestBucketContract(t *testing.T) {
	for name, f := range map[string]func(*testing.T, store.Backend){
		"Keep": keepOpens, "KeepRefuses": keepRefuses, "KeepFails": keepFails, "KeepAtOnce": keepAtOnce, "Names": keepNames, "Drop": dropForgets,
	} {
		t.Run(name+" in a directory", func(t *testing.T) { f(t, fileBucket(t, t.TempDir())) })
		t.Run(name+" in memory", func(t *testing.T) { f(t, &memory{}) })
	}
}

func keepOpens(t *testing.T, b store.Backend) {
	blobs := [][]byte{sample(1, 1), sample(2, smallPieces), sample(3, 3*smallPieces+100)}
	for i, data := range slices.Concat(blobs, blobs) { // storing a blob twice is no error
		if err := b.Keep(t.Context(), digest.FromBytes(data), outlineOf(data), bytes.NewReader(data)); err != nil {
			t.Fatalf("keep %d: %v", i, err)
		}
	}
	wantBlobs(t, b, blobs...)
	o, err := b.Open(t.Context(), digest.FromBytes(blobs[2]))
	if err != nil {
		t.Fatal(err)
	}
	defer o.Close()
	got, err := o.Outline()
	if want := outlineOf(blobs[2]); err != nil || got.Size != want.Size || got.PieceSize != want.PieceSize ||
		got.MediaType != want.MediaType || !slices.Equal(got.Hashes, want.Hashes) {
		t.Errorf("outline %+v, %v", got, err)
	}
}

// keepRefuses checks that Keep refuses bytes that do not match the digest or the outline, and that
// the right bytes can be stored afterwards.
func keepRefuses(t *testing.T, b store.Backend) {
	data, other := sample(1, 3*smallPieces), sample(2, 3*smallPieces)
	d := digest.FromBytes(data)
	late := slices.Concat(data[:2*smallPieces], other[2*smallPieces:])
	few := outlineOf(data)
	few.Hashes = few.Hashes[:2]
	long := outlineOf(data)
	long.MediaType = strings.Repeat("x", store.MaxMediaType+1)
	for name, row := range map[string]struct {
		d    digest.Digest
		o    store.Outline
		data []byte
		want error
	}{
		"other bytes":             {d, outlineOf(data), other, store.ErrDigestMismatch},
		"other bytes and outline": {d, outlineOf(other), other, store.ErrDigestMismatch},
		"other last piece":        {d, outlineOf(late), late, store.ErrDigestMismatch},
		"other hashes":            {d, outlineOf(other), data, store.ErrDigestMismatch},
		"too few bytes":           {d, outlineOf(data), data[:2*smallPieces], io.ErrUnexpectedEOF},
		"too few hashes":          {d, few, data, store.ErrInvalid},
		"long media type":         {d, long, data, store.ErrInvalid},
		"no piece size":           {d, store.Outline{Size: 1}, data, store.ErrInvalid},
		"no digest":               {"x", outlineOf(data), data, store.ErrInvalid},
		"unsupported digest":      {digest.SHA384.FromBytes(data), outlineOf(data), data, store.ErrUnsupported},
	} {
		if err := b.Keep(t.Context(), row.d, row.o, bytes.NewReader(row.data)); !errors.Is(err, row.want) {
			t.Errorf("%s: %v, want %v", name, err, row.want)
		}
	}
	wantBlobs(t, b)
	if err := b.Keep(t.Context(), d, outlineOf(data), bytes.NewReader(data)); err != nil {
		t.Error(err)
	}
	wantBlobs(t, b, data)
}

// failingReader reads data, but fails with err when a read goes beyond the first limit bytes.
type failingReader struct {
	data   []byte
	limit  int64
	err    error
	onFail func() // if not nil, called before the error
}

func (f *failingReader) ReadAt(b []byte, off int64) (int, error) {
	if off+int64(len(b)) > f.limit {
		if f.onFail != nil {
			f.onFail()
		}
		return 0, f.err
	}
	return copy(b, f.data[off:]), nil
}

// keepFails checks that Keep leaves nothing behind when its source fails or its context is
// cancelled.
func keepFails(t *testing.T, b store.Backend) {
	data := sample(1, 5*smallPieces)
	d := digest.FromBytes(data)
	broken := errors.New("source failed")
	if err := b.Keep(t.Context(), d, outlineOf(data), &failingReader{data: data, limit: 3 * smallPieces, err: broken}); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	source := &failingReader{data: data, limit: 2 * smallPieces, err: context.Canceled, onFail: cancel}
	if err := b.Keep(ctx, d, outlineOf(data), source); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	wantBlobs(t, b)
}

// keepAtOnce checks that several calls of Keep for the same blob may run at once: each succeeds or
// returns ErrInUse, and the blob is there afterwards.
func keepAtOnce(t *testing.T, b store.Backend) {
	data := sample(1, 20*smallPieces)
	d := digest.FromBytes(data)
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			err := b.Keep(t.Context(), d, outlineOf(data), bytes.NewReader(data))
			if err != nil && !errors.Is(err, store.ErrInUse) { // another call is storing it
				t.Error(err)
			}
		})
	}
	all.Wait()
	wantBlobs(t, b, data)
}

// keepNames checks that a blob stored under a private name (store.Scoped) is found under that name
// only, and not under its plain digest.
func keepNames(t *testing.T, b store.Backend) {
	data := sample(1, 2*smallPieces)
	private, err := store.Scoped("registry.example", digest.FromBytes(data))
	if err != nil {
		t.Fatal(err)
	}
	if err := b.Keep(t.Context(), private, outlineOf(data), bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	wantBlobs(t, b)
	wantBlob(t, b, private, data)
	elsewhere, err := store.Scoped("elsewhere.example", digest.FromBytes(data))
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range []digest.Digest{digest.FromBytes(data), elsewhere} {
		if o, err := b.Open(t.Context(), d); !errors.Is(err, store.ErrNotFound) {
			o.Close()
			t.Errorf("a private blob is found as %s: %v", d, err)
		}
	}
}

// dropForgets checks that a blob is gone after Drop, and that reading it through an Object opened
// before either returns its bytes or fails.
func dropForgets(t *testing.T, b store.Backend) {
	data := sample(1, 3*smallPieces)
	d := digest.FromBytes(data)
	if err := b.Keep(t.Context(), d, outlineOf(data), bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
	o, err := b.Open(t.Context(), d)
	if err != nil {
		t.Fatal(err)
	}
	err = b.Drop(t.Context(), d)
	got := make([]byte, len(data))
	if n, rerr := o.ReadAt(got, 0); rerr == nil && !bytes.Equal(got[:n], data[:n]) {
		t.Error("wrong bytes after the drop")
	}
	o.Close()
	if errors.Is(err, store.ErrInUse) { // refused while the blob is open
		err = b.Drop(t.Context(), d)
	}
	if err != nil {
		t.Errorf("drop: %v", err)
	}
	if err := b.Drop(t.Context(), d); err != nil {
		t.Errorf("second drop: %v", err)
	}
	wantBlobs(t, b)
}
