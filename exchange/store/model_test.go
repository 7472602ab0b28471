package store

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"
	"pgregory.net/rapid"
)

// model is a simple copy of a store in maps and slices: it says what the store must hold.
type model struct {
	blobs []*modelBlob // by sample
	cap   int64
}

type modelBlob struct {
	data     []byte // the content that matches the digest
	source   []byte // what is written: data, or other bytes
	complete bool
	held     []bool // nil: nothing on disk
	partial  *Partial
	readers  []*Blob
	pinned   bool
	zeroed   bool // its journal may list pieces that a power cut has taken
}

const (
	modelBlobs = 5
	modelSize  = 3*smallPieces + 100
)

func newModel(capacity int64) *model {
	m := &model{cap: capacity}
	for i := range modelBlobs {
		b := sample(uint64(i), modelSize)
		m.blobs = append(m.blobs, &modelBlob{data: b, source: b})
	}
	m.blobs[1].source = sample(99, modelSize) // an origin that serves wrong bytes
	return m
}

func (b *modelBlob) digest() digest.Digest { return digest.FromBytes(b.data) }

func (b *modelBlob) sourceIsRight() bool { return &b.data[0] == &b.source[0] }

func (b *modelBlob) inUse() bool { return b.partial != nil || len(b.readers) > 0 }

func (b *modelBlob) isKept() bool { return b.inUse() || b.pinned && b.exists() }

func (b *modelBlob) remove() { b.complete, b.held = false, nil }

func (b *modelBlob) exists() bool { return b.complete || b.partial != nil || b.held != nil }

// storeModel applies the same calls to a store and its model and compares them.
type storeModel struct {
	m *model
	s *Store
}

func (x *storeModel) blob(t *rapid.T) *modelBlob {
	return x.m.blobs[rapid.IntRange(0, modelBlobs-1).Draw(t, "blob")]
}

// bytesInUse returns the room of the blobs that may not be evicted, leaving out one blob
// (but).
func (x *storeModel) bytesInUse(but *modelBlob) (n int64) {
	for _, b := range x.m.blobs {
		if b != but && b.isKept() {
			info, _ := x.s.Stat(b.digest()) // Check tests its room
			n += info.Room
		}
	}
	return n
}

// forgetEvicted removes from the model the blobs that the store has evicted. Blobs that are in use
// or pinned are not looked at: they must still be there, which Check tests.
func (x *storeModel) forgetEvicted(t *rapid.T) {
	for i, b := range x.m.blobs {
		if b.isKept() || !b.exists() || x.m.cap == 0 {
			continue
		}
		if _, err := x.s.Stat(b.digest()); errors.Is(err, ErrNotFound) {
			b.remove()
		} else if err != nil {
			t.Fatalf("stat of %d: %v", i, err)
		}
	}
}

func (x *storeModel) Begin(t *rapid.T) {
	b := x.blob(t)
	before, _ := x.s.Stat(b.digest())
	p, err := x.s.Begin(b.digest(), modelSize, smallPieces)
	switch {
	case b.complete:
		want(t, err, ErrComplete)
	case b.partial != nil:
		want(t, err, ErrInUse)
	case x.m.cap > 0 && x.bytesInUse(b)+modelSize > x.m.cap:
		if want(t, err, ErrNoSpace); before.Room == 0 { // as after a Close without pieces
			b.remove()
		}
	default:
		want(t, err, nil)
		if b.held == nil {
			b.held = make([]bool, p.Pieces())
		}
		b.partial = p
		x.heldAsInModel(t, b)
	}
	x.forgetEvicted(t)
}

func (x *storeModel) heldAsInModel(t *rapid.T, b *modelBlob) {
	for i, held := range b.held {
		if b.partial.Have(i) != held {
			t.Fatalf("piece %d held: %v, model %v", i, b.partial.Have(i), held)
		}
		if !held {
			continue
		}
		piece, sum := pieceOf(b.partial.layout, b.source, i)
		off, n := b.partial.layout.span(i)
		got := make([]byte, n)
		if _, err := b.partial.ReadAt(got, off); err != nil || !bytes.Equal(got, piece) || b.partial.Hash(i) != sum {
			t.Fatalf("piece %d is wrong: %v", i, err)
		}
		if !bytes.Equal(b.partial.Proof(i), proofOf(i)) {
			t.Fatalf("proof of piece %d is %q", i, b.partial.Proof(i))
		}
	}
}

func (x *storeModel) openPartial(t *rapid.T) *modelBlob {
	b := x.blob(t)
	if b.partial == nil {
		t.Skip("not live")
	}
	return b
}

func (x *storeModel) Write(t *rapid.T) {
	b := x.openPartial(t)
	i := rapid.IntRange(0, len(b.held)-1).Draw(t, "piece")
	piece, sum := pieceOf(b.partial.layout, b.source, i)
	want(t, b.partial.WritePiece(i, piece, sum, proofOf(i)), nil)
	b.held[i] = true
}

func (x *storeModel) Verify(t *rapid.T) {
	b := x.openPartial(t)
	want(t, b.partial.Verify(context.Background()), b.verifyResult())
}

func (b *modelBlob) verifyResult() error {
	switch {
	case b.complete:
		return nil
	case slices.Contains(b.held, false):
		return ErrIncomplete
	case !b.sourceIsRight():
		return ErrDigestMismatch
	}
	return nil
}

func (x *storeModel) Commit(t *rapid.T) {
	b := x.openPartial(t)
	got, err := b.partial.Commit(context.Background())
	want(t, err, b.verifyResult())
	if err == nil {
		b.complete = true
		b.readers = append(b.readers, got)
	}
}

func (x *storeModel) Reset(t *rapid.T) {
	b := x.openPartial(t)
	if b.complete {
		want(t, b.partial.Reset(), ErrComplete)
		return
	}
	want(t, b.partial.Reset(), nil)
	clear(b.held)
}

func (x *storeModel) ClosePartial(t *rapid.T) {
	b := x.openPartial(t)
	want(t, b.partial.Close(), nil)
	b.partial = nil
	if !b.complete && !slices.Contains(b.held, true) {
		b.held = nil
	}
}

func (x *storeModel) Discard(t *rapid.T) {
	b := x.openPartial(t)
	want(t, b.partial.Discard(), nil)
	b.partial = nil
	if !b.complete {
		b.held = nil
	}
}

func (x *storeModel) Put(t *rapid.T) {
	b := x.blob(t)
	err := x.s.Put(b.digest(), manifestType, b.data)
	switch {
	case b.complete:
		want(t, err, nil)
	case b.partial != nil: // TestPutWhilePartialIsOpen tests what the partial's owner sees
		want(t, err, nil)
		want(t, b.partial.Close(), nil)
		b.complete, b.held, b.partial = true, nil, nil
	case x.m.cap > 0 && x.bytesInUse(b)+modelSize > x.m.cap:
		want(t, err, ErrNoSpace)
		b.held = nil // Put removed the closed partial first
	default:
		want(t, err, nil)
		b.complete, b.held = true, nil
	}
	x.forgetEvicted(t)
}

func (x *storeModel) Get(t *rapid.T) {
	b := x.blob(t)
	got, err := x.s.Get(b.digest())
	if !b.complete {
		want(t, err, ErrNotFound)
		return
	}
	want(t, err, nil)
	b.readers = append(b.readers, got)
}

func (x *storeModel) Read(t *rapid.T) {
	b := x.blob(t)
	if len(b.readers) == 0 {
		t.Skip("not open")
	}
	off := rapid.IntRange(0, modelSize-1).Draw(t, "off")
	n := rapid.IntRange(1, modelSize-off).Draw(t, "n")
	got := make([]byte, n)
	_, err := b.readers[0].ReadAt(got, int64(off))
	want(t, err, nil)
	if !bytes.Equal(got, b.data[off:off+n]) {
		t.Fatal("wrong bytes")
	}
}

func (x *storeModel) CloseBlob(t *rapid.T) {
	b := x.blob(t)
	if len(b.readers) == 0 {
		t.Skip("not open")
	}
	want(t, b.readers[0].Close(), nil)
	b.readers = b.readers[1:]
}

func (x *storeModel) Delete(t *rapid.T) {
	b := x.blob(t)
	err := x.s.Delete(b.digest())
	switch {
	case b.inUse():
		want(t, err, ErrInUse)
	case !b.exists():
		want(t, err, ErrNotFound)
	case b.pinned:
		want(t, err, ErrPinned)
	default:
		want(t, err, nil)
		b.remove()
	}
}

func (x *storeModel) Pin(t *rapid.T) {
	b := x.blob(t)
	want(t, x.s.Pin(Pin{Name: b.digest().String(), Blobs: []digest.Digest{b.digest()}}), nil)
	b.pinned = true
}

func (x *storeModel) Unpin(t *rapid.T) {
	b := x.blob(t)
	err := x.s.Unpin(b.digest().String())
	if !b.pinned {
		want(t, err, ErrNotFound)
		return
	}
	want(t, err, nil)
	b.pinned = false
}

// Crash ends the process without a Close. The page cache stays, and with it all that was written.
func (x *storeModel) Crash(t *rapid.T) {
	x.s.kill()
	x.restarted(t)
}

// PowerCut is like Crash, but some bytes at the end of a journal, or the data of a piece, may be
// lost as well.
func (x *storeModel) PowerCut(t *rapid.T) {
	x.s.kill()
	for _, b := range x.m.blobs {
		if b.complete || b.held == nil {
			continue
		}
		if lost := rapid.IntRange(0, 3*recordFixed).Draw(t, "bytes of journal lost"); lost > 0 {
			x.tearJournal(t, b, lost)
		}
		if rapid.Bool().Draw(t, "data lost") {
			x.zeroPiece(t, b, rapid.IntRange(0, 3).Draw(t, "piece lost"))
		}
	}
	x.restarted(t)
}

// tearJournal makes a blob's journal shorter, as a power loss may do; lost is the number of bytes
// that it cuts off the end. In the model the blob keeps only the pieces that the journal still
// lists. To find them, tearJournal uses scanJournal, which FuzzJournal tests.
func (x *storeModel) tearJournal(t *rapid.T, b *modelBlob, lost int) {
	name := x.s.paths.journal(b.digest())
	raw, err := os.ReadFile(name)
	want(t, err, nil)
	raw = raw[:max(0, len(raw)-lost)]
	want(t, os.WriteFile(name, raw, 0o600), nil)
	left := make([]bool, len(b.held))
	if _, _, err := scanJournal(bytes.NewReader(raw), b.digest(), func(r record) { left[r.piece] = true }); err != nil {
		b.held = nil
		return
	}
	for i := range b.held {
		b.held[i] = b.held[i] && left[i]
	}
}

func (x *storeModel) zeroPiece(t *rapid.T, b *modelBlob, i int) {
	if b.held == nil {
		return
	}
	f, err := os.OpenFile(x.s.paths.partial(b.digest()), os.O_RDWR, 0)
	want(t, err, nil)
	defer f.Close()
	off, n := pieceLayout{modelSize, smallPieces}.span(i)
	_, err = f.WriteAt(make([]byte, n), off)
	want(t, err, nil)
	b.held[i], b.zeroed = false, true
}

func (x *storeModel) Restart(t *rapid.T) {
	want(t, x.s.Close(), nil)
	for _, b := range x.m.blobs {
		if b.partial != nil && !b.complete && !slices.Contains(b.held, true) {
			b.held = nil
		}
	}
	x.restarted(t)
}

func (x *storeModel) restarted(t *rapid.T) {
	for _, b := range x.m.blobs {
		for _, o := range b.readers {
			o.Close()
		}
		b.readers = nil
		if b.partial != nil && b.complete {
			b.partial.data.Close()
		}
		b.partial = nil
		if b.complete {
			b.held = nil
		}
	}
	s, err := Open(x.s.cfg)
	want(t, err, nil)
	x.s = s
	x.forgetEvicted(t)
}

// Check compares the store with the model after every step.
func (x *storeModel) Check(t *rapid.T) {
	var room int64
	for i, b := range x.m.blobs {
		info, err := x.s.Stat(b.digest())
		if !b.exists() {
			want(t, err, ErrNotFound)
			continue
		}
		want(t, err, nil)
		var held int64
		for k := range b.held {
			if b.held[k] {
				_, n := pieceLayout{modelSize, smallPieces}.span(k)
				held += n
			}
		}
		switch room += info.Room; {
		case b.complete || b.partial != nil:
			if info.Room != modelSize {
				t.Fatalf("blob %d takes %d bytes", i, info.Room)
			}
		case info.Room != info.Have || info.Room < held || info.Room > held && !b.zeroed:
			t.Fatalf("closed partial %d: %+v, %d bytes held", i, info, held)
		}
		if info.Complete != b.complete || info.InUse != b.inUse() || info.Pinned != b.pinned || b.partial != nil && !b.complete && info.Have != held {
			t.Fatalf("blob %d: %+v, model %+v", i, info, b)
		}
	}
	u := x.s.Usage()
	if u.Bytes != room || x.m.cap > 0 && u.Bytes > x.m.cap {
		t.Fatalf("usage %+v, model %d", u, room)
	}
}

func want(t *rapid.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func testModel(t *testing.T, capacity int64) {
	rapid.Check(t, func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "store")
		want(t, err, nil)
		defer os.RemoveAll(dir)
		cfg := testConfig(dir)
		cfg.Capacity = capacity
		s, err := Open(cfg)
		want(t, err, nil)
		x := &storeModel{newModel(capacity), s}
		defer func() {
			for _, b := range x.m.blobs {
				for _, o := range b.readers {
					o.Close()
				}
			}
			x.s.Close()
		}()
		t.Repeat(map[string]func(*rapid.T){
			"": x.Check, "begin": x.Begin, "begin2": x.Begin, "write": x.Write, "write2": x.Write, "write3": x.Write,
			"write4": x.Write, "verify": x.Verify, "commit": x.Commit, "commit2": x.Commit, "reset": x.Reset,
			"closePartial": x.ClosePartial, "discard": x.Discard, "put": x.Put, "get": x.Get, "read": x.Read,
			"closeBlob": x.CloseBlob, "closeBlob2": x.CloseBlob, "delete": x.Delete, "pin": x.Pin, "unpin": x.Unpin, "crash": x.Crash,
			"powerCut": x.PowerCut, "restart": x.Restart,
		})
	})
}

func TestModel(t *testing.T) { testModel(t, 0) }

func TestModelBounded(t *testing.T) { testModel(t, 3*modelSize) }
