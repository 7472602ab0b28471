package store

import (
	"errors"
	"io"
	"os"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

func TestMissingOrResizedFileIsDropped(t *testing.T) {
	for _, row := range []struct {
		name   string
		damage func(name string) error
	}{
		{"missing", os.Remove},
		{"short", func(name string) error { return os.Truncate(name, 10) }},
		{"empty", func(name string) error { return os.Truncate(name, 0) }},
		{"long", func(name string) error { return os.Truncate(name, 1<<20) }},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := tempStore(t)
			data := sample(1, 5*smallPieces)
			d := commitBlob(t, s, data)
			if err := row.damage(s.paths.blob(d)); err != nil {
				t.Fatal(err)
			}
			if _, err := s.Get(d); !errors.Is(err, ErrNotFound) {
				t.Errorf("got %v", err)
			}
			wantEmpty(t, s)
			commitBlob(t, s, data)
			s.Close()
			if err := row.damage(s.paths.blob(d)); err != nil {
				t.Fatal(err)
			}
			wantEmpty(t, openStore(t, s.cfg))
		})
	}
}

func TestBlobRanges(t *testing.T) {
	s := tempStore(t)
	data := sample(1, 2*smallPieces+10)
	d := commitBlob(t, s, data)
	b, err := s.Get(d)
	if err != nil {
		t.Fatal(err)
	}
	size := int64(len(data))
	for _, row := range []struct {
		off, n int64
		want   error
	}{
		{0, 0, nil},
		{0, size, nil},
		{0, size + 100, nil},
		{size, 1, nil},
		{size + 1, 1, ErrInvalid},
		{-1, 1, ErrInvalid},
		{0, -1, ErrInvalid},
	} {
		if err := b.Check(row.off, row.n); !errors.Is(err, row.want) {
			t.Errorf("check %d+%d: %v", row.off, row.n, err)
		}
	}
	buf := make([]byte, 100)
	if n, err := b.ReadAt(buf, size-40); n != 40 || err != io.EOF {
		t.Errorf("read over the end: %d, %v", n, err)
	}
	if n, err := b.ReadAt(buf, size); n != 0 || err != io.EOF {
		t.Errorf("read at the end: %d, %v", n, err)
	}
	if b.Hash(-1) != (Hash{}) || b.Hash(3) != (Hash{}) || b.Pieces() != 3 || b.PieceSize() != smallPieces || b.Digest() != d {
		t.Errorf("%d pieces of %d bytes of %s, or a hash for a piece out of range", b.Pieces(), b.PieceSize(), b.Digest())
	}
	b.Close()
	if _, err := b.ReadAt(buf, 0); !errors.Is(err, ErrClosed) {
		t.Errorf("read after close: %v", err)
	}
}

// Data returns the content of a blob after verifying it, and does not change the time of its last
// use.
func TestDataVerifiesAndIsNoUse(t *testing.T) {
	now := time.Unix(1e9, 0)
	s := tempStore(t)
	s.now = func() time.Time { return now }
	public := digest.FromString("{}")
	private, err := Scoped("r.example", public)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range []digest.Digest{public, private} {
		if err := s.Put(d, "", []byte("{}")); err != nil {
			t.Fatal(err)
		}
	}
	p := begin(t, s, sample(1, 3*smallPieces))
	defer p.Close()
	now = now.Add(time.Hour)
	for _, row := range []struct {
		name string
		d    digest.Digest
		most int64
		want error
	}{
		{"public", public, 2, nil},
		{"private", private, 2, nil},
		{"too large", public, 1, ErrInvalid},
		{"arriving", digest.FromBytes(sample(1, 3*smallPieces)), 1 << 20, ErrNotFound},
		{"not here", digest.FromString("x"), 2, ErrNotFound},
	} {
		data, err := s.Data(row.d, row.most)
		if !errors.Is(err, row.want) || err == nil && string(data) != "{}" {
			t.Errorf("%s: %q, %v", row.name, data, err)
		}
	}
	if i, err := s.Stat(public); err != nil || i.Used.Equal(now) || i.InUse {
		t.Errorf("stat after Data: %+v, %v", i, err)
	}
	if err := os.WriteFile(s.paths.blob(public), []byte("[]"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Data(public, 2); !errors.Is(err, ErrCorrupt) {
		t.Errorf("damaged: %v", err)
	}
	if _, err := s.Data(public, 2); !errors.Is(err, ErrNotFound) {
		t.Errorf("gone: %v", err)
	}
}
