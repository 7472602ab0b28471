package store

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

const manifestType = "application/vnd.oci.image.manifest.v1+json"

func TestPut(t *testing.T) {
	s := tempStore(t)
	for _, row := range []struct {
		name      string
		d         digest.Digest
		mediaType string
		data      []byte
		want      error
	}{
		{"empty", digest.FromString(""), "", nil, nil},
		{"manifest", digest.FromString("{}"), manifestType, []byte("{}"), nil},
		{"again", digest.FromString("{}"), manifestType, []byte("{}"), nil},
		{"again without type", digest.FromString("{}"), "", []byte("{}"), nil},
		{"many pieces", digest.FromBytes(sample(1, 10*kib+1)), "", sample(1, 10*kib+1), nil},
		{"sha512", digest.SHA512.FromString("{}"), manifestType, []byte("{}"), nil},
		{"wrong bytes", digest.FromString("a"), "", []byte("b"), ErrDigestMismatch},
		{"bad digest", "sha256:12", "", []byte("b"), ErrInvalid},
		{"long type", digest.FromString("a"), strings.Repeat("x", MaxMediaType+1), []byte("a"), ErrInvalid},
	} {
		t.Run(row.name, func(t *testing.T) {
			if err := s.Put(row.d, row.mediaType, row.data); !errors.Is(err, row.want) {
				t.Errorf("got %v, want %v", err, row.want)
			}
		})
	}
	for range 2 {
		if u := s.Usage(); u.Blobs != 4 || u.Bytes != 2+2+10*kib+1 {
			t.Errorf("usage %+v", u)
		}
		mustRead(t, s, sample(1, 10*kib+1))
		mustRead(t, s, nil)
		b, err := s.Get(digest.FromString("{}"))
		if err != nil || b.MediaType() != manifestType {
			t.Fatalf("media type %q, %v", b.MediaType(), err)
		}
		b.Close()
		s = s.reopened(t)
	}
}

// A blob that was stored without a media type gets one from a later Put, as happens to a manifest
// that first arrived as a plain blob.
func TestPutMediaTypeLater(t *testing.T) {
	s := tempStore(t)
	data := sample(1, 3*smallPieces)
	d := commitBlob(t, s, data)
	if err := s.Put(d, manifestType, data); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if i, err := s.Stat(d); err != nil || i.MediaType != manifestType {
			t.Errorf("media type %q, %v", i.MediaType, err)
		}
		mustRead(t, s, data)
		s = s.reopened(t)
	}
}

func TestPutReplacesClosedPartial(t *testing.T) {
	s := tempStore(t)
	data := sample(1, 3*smallPieces)
	p := begin(t, s, data)
	writePieces(t, p, data, 1)
	p.Close()
	if err := s.Put(digest.FromBytes(data), "", data); err != nil {
		t.Fatal(err)
	}
	mustRead(t, s, data)
	if u := s.Usage(); u.Blobs != 1 || u.Partials != 0 || u.Bytes != 3*smallPieces {
		t.Errorf("usage %+v", u)
	}
}

func TestOnlyFirstMediaTypeOfPublicBlobIsPostponed(t *testing.T) {
	data := []byte("{}")
	public := digest.FromBytes(data)
	private, _ := Scoped("registry.example", public)
	for name, row := range map[string]struct {
		d      digest.Digest
		before string
		pinned bool
		syncs  int64
	}{
		"public":       {d: public},
		"private":      {d: private, syncs: 1},
		"pinned":       {d: public, pinned: true, syncs: 1},
		"another type": {d: public, before: "text/plain", syncs: 1},
	} {
		s := tempStore(t)
		if err := s.Put(row.d, row.before, data); err != nil {
			t.Fatal(err)
		}
		s.MarkPublic(public)
		if row.pinned {
			mustPin(t, s, "pin", time.Time{}, row.d)
		}
		disk := watchDisk(s)
		if err := s.Put(row.d, manifestType, data); err != nil || disk.calls.Load() != row.syncs {
			t.Errorf("%s: %d syncs, want %d: %v", name, disk.calls.Load(), row.syncs, err)
		}
	}
}

func TestMediaTypeKeepsUnsyncedMark(t *testing.T) {
	s, data := tempStore(t), []byte("{}")
	d := mustCache(t, s, data)
	if err := s.Put(d, manifestType, data); err != nil {
		t.Fatal(err)
	}
	if !s.reopened(t).entries[d].unconfirmed.Load() {
		t.Error("an unsynced blob is trusted after a restart")
	}
}

// A power loss may take a postponed media type, but not the blob, and not once Run has synced it.
func TestPostponedMediaTypeAfterPowerLoss(t *testing.T) {
	disk, cfg, data := newPowerDisk(), testConfig(t.TempDir()), []byte("{}")
	s, err := open(cfg, disk)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	c := newClock(s)
	d := commitBlob(t, s, data)
	s.MarkPublic(d)
	if err := s.Put(d, manifestType, data); err != nil {
		t.Fatal(err)
	}
	unsynced := len(disk.ops)
	c.t = c.t.Add(writtenBackAfter)
	s.syncDue(t.Context())
	for at, tolerated := range map[int]string{unsynced: "", len(disk.ops): manifestType} {
		for _, fate := range []unsyncedFate{lost, named, written, most, mixed} {
			image, after := disk.after(at), testConfig(t.TempDir())
			image.cut(fate, rand.New(rand.NewPCG(1, 0)))
			image.save(t, cfg.Dir, after.Dir)
			s := openStore(t, after)
			mustRead(t, s, data)
			if i, _ := s.Stat(d); i.MediaType != manifestType && i.MediaType != tolerated {
				t.Errorf("after call %d, %s: media type %q", at, fate, i.MediaType)
			}
		}
	}
}

func TestPutWhilePartialIsOpen(t *testing.T) {
	const size = 3 * smallPieces
	data := sample(1, size)
	d := digest.FromBytes(data)
	for _, row := range []struct {
		name   string
		source []byte // of the partial
		held   []int
		sparse bool
		want   error // for the partial's owner, when it goes on
	}{
		{name: "no pieces", source: data},
		{name: "some pieces", source: data, held: []int{1}},
		{name: "all pieces", source: data, held: []int{0, 1, 2}},
		{name: "sparse", source: data, held: []int{2}, sparse: true},
		{name: "wrong piece", source: sample(2, size), held: []int{1}, want: ErrClosed},
		{name: "wrong size", source: sample(1, size+1), want: ErrClosed},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := tempStore(t)
			p, err := s.begin(d, int64(len(row.source)), smallPieces, row.sparse, false)
			if err != nil {
				t.Fatal(err)
			}
			writePieces(t, p, row.source, row.held...)
			if err := s.Put(d, manifestType, data); err != nil {
				t.Fatal(err)
			}
			mustRead(t, s, data)

			piece, sum := pieceOf(p.layout, row.source, 0)
			if err := p.WritePiece(0, piece, sum, nil); !errors.Is(err, row.want) {
				t.Errorf("the owner's write: %v, want %v", err, row.want)
			}
			b, err := p.Commit(t.Context())
			if !errors.Is(err, row.want) {
				t.Errorf("the owner's commit: %v, want %v", err, row.want)
			}
			if err == nil {
				b.Close()
			}
			if err := p.Discard(); err != nil {
				t.Error(err)
			}
			for range 2 {
				if info, err := s.Stat(d); err != nil || info.MediaType != manifestType || s.Usage().Bytes != size {
					t.Errorf("%+v, %v, usage %+v", info, err, s.Usage())
				}
				mustRead(t, s, data)
				s = s.reopened(t)
			}
		})
	}
}

func TestPutSucceedsAtAnyMomentOfAFetch(t *testing.T) {
	s := tempStore(t)
	for i := range uint64(100) {
		data := sample(i, 2*smallPieces)
		d := digest.FromBytes(data)
		var fetch sync.WaitGroup
		fetch.Go(func() {
			for {
				p, err := s.Begin(d, int64(len(data)), smallPieces)
				if err != nil {
					return
				}
				p.Postpone(func() bool { return true })
				piece, sum := pieceOf(p.layout, data, 0)
				_ = p.WritePiece(0, piece, sum, nil) // Put may have discarded p
				_ = p.Close()
			}
		})
		if err := s.Put(d, manifestType, data); err != nil {
			t.Fatal(err)
		}
		fetch.Wait()
		mustRead(t, s, data)
	}
}
