package store

import (
	"bytes"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

// ageBlobs makes the store believe that all its blobs were written long ago.
func (s *Store) ageBlobs() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		e.completed = time.Time{}
	}
}

func withChecksum(text []byte) []byte { return setChecksum(append(make([]byte, indexHead), text...)) }

// relabel writes a sidecar with another media type behind the back of the store.
func relabel(t *testing.T, s *Store, d digest.Digest) {
	t.Helper()
	side, err := s.readSidecar(d)
	if err != nil {
		t.Fatal(err)
	}
	side.MediaType = "changed"
	if err := s.writeSidecar(d, side, false); err != nil {
		t.Fatal(err)
	}
}

// Open takes what it knows of a blob from the index file, and reads the sidecar only of blobs that
// are not listed there. What the first Get reads replaces what the index said.
func TestOpenReadsOnlyNewSidecars(t *testing.T) {
	s := tempStore(t)
	listed, gone, fresh := sample(1, 3*smallPieces), sample(2, smallPieces), sample(3, smallPieces)
	for _, data := range [][]byte{listed, gone} {
		if err := s.Put(digest.FromBytes(data), manifestType, data); err != nil {
			t.Fatal(err)
		}
	}
	s.ageBlobs()
	s.saveIndex(anyChange)
	if err := s.Delete(digest.FromBytes(gone)); err != nil {
		t.Fatal(err)
	}
	if err := s.Put(digest.FromBytes(fresh), manifestType, fresh); err != nil {
		t.Fatal(err)
	}
	s.kill()
	relabel(t, s, digest.FromBytes(listed))
	relabel(t, s, digest.FromBytes(fresh))

	s = openStore(t, s.cfg)
	if u := s.Usage(); u.Blobs != 2 || u.Bytes != int64(len(listed)+len(fresh)) {
		t.Errorf("usage %+v", u)
	}
	for _, row := range []struct {
		name             string
		data             []byte
		atOpen, afterGet string
	}{
		{"listed", listed, manifestType, "changed"},
		{"not listed", fresh, "changed", "changed"},
	} {
		d := digest.FromBytes(row.data)
		if i, err := s.Stat(d); err != nil || i.MediaType != row.atOpen || i.Size != int64(len(row.data)) || i.PieceSize != smallPieces {
			t.Errorf("%s: %+v, %v", row.name, i, err)
		}
		mustRead(t, s, row.data)
		if i, err := s.Stat(d); err != nil || i.MediaType != row.afterGet {
			t.Errorf("%s after Get: %+v, %v", row.name, i, err)
		}
	}
}

// A blob that the index lists, but that a power loss has cut short, is not served.
func TestIndexedBlobCutShort(t *testing.T) {
	s := tempStore(t)
	data := sample(1, 3*smallPieces)
	d := commitBlob(t, s, data)
	s.ageBlobs()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	edit(t, s.paths.blob(d), cut(1))
	s = openStore(t, s.cfg)
	if _, err := s.Get(d); err == nil {
		t.Fatal("a blob that is too short is served")
	}
	commitBlob(t, s, data)
	mustRead(t, s, data)
}

// The order of eviction survives a restart by way of the index.
func TestIndexKeepsTheLastUse(t *testing.T) {
	s := tempStore(t)
	d := commitBlob(t, s, sample(1, smallPieces))
	used := time.Now().Add(-time.Hour).Round(0)
	s.ageBlobs()
	s.entries[d].used = used
	s = s.reopened(t)
	if i, err := s.Stat(d); err != nil || !i.Used.Equal(used) {
		t.Errorf("used %v, %v; want %v", i.Used, err, used)
	}
}

// After a kill, the index file does not know the latest uses. Blobs are evicted by these all the same.
func TestKillKeepsOrderOfEviction(t *testing.T) {
	const blobs = 2 * indexShare // so that one change is not worth a new index file
	hot := sample(0, smallPieces)
	for name, use := range map[string]func(*testing.T, *Store){
		"read": func(t *testing.T, s *Store) { mustRead(t, s, hot) },
		"deleted and fetched again": func(t *testing.T, s *Store) {
			if err := s.Delete(digest.FromBytes(hot)); err != nil {
				t.Fatal(err)
			}
			commitBlob(t, s, hot)
		},
		"read, before a record that is torn": func(t *testing.T, s *Store) {
			mustRead(t, s, hot)
			s.uses.add(digest.FromBytes(sample(1, smallPieces)), s.now())
			edit(t, s.paths.uses(), cut(10))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := tempStore(t, func(c *Config) { c.Capacity = blobs * smallPieces })
			now := time.Now().Add(-time.Hour)
			s.now = func() time.Time { return now }
			var names []digest.Digest
			for i := range blobs {
				names, now = append(names, putMany(t, s, i, i+1)...), now.Add(time.Second)
			}
			now = now.Add(saveIndexEvery)
			s.saveIndex(manyChanges)
			use(t, s)
			for range 2 {
				s.saveIndex(manyChanges)
				s.kill()
				s = openStore(t, s.cfg)
			}
			putMany(t, s, blobs, blobs+1)
			_, first := s.Stat(names[0])
			if _, second := s.Stat(names[1]); first != nil || second == nil {
				t.Errorf("the blob that was used last: %v; the one that is unused for longest: %v", first, second)
			}
		})
	}
}

// The log of uses does not outgrow the index file.
func TestUseLogStaysShort(t *testing.T) {
	const blobs = 2 * indexShare
	s, now := tempStore(t), time.Now()
	s.now = func() time.Time { return now }
	putMany(t, s, 0, blobs)
	for range 3 * blobs {
		now = now.Add(saveIndexEvery)
		mustRead(t, s, sample(0, smallPieces))
		s.saveIndex(manyChanges)
	}
	if text, _ := os.ReadFile(s.paths.uses()); bytes.Count(text, []byte("\n")) > blobs {
		t.Errorf("the log has:\n%s", text)
	}
}

// Without a usable index file, Open reads all blobs.
func TestDamagedIndex(t *testing.T) {
	for _, row := range []struct {
		name   string
		damage func([]byte) []byte
	}{
		{"empty", func([]byte) []byte { return nil }},
		{"cut", cut(1)},
		{"changed", flip(100)},
		{"of another format", func([]byte) []byte { return []byte("[]") }},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := tempStore(t)
			data := sample(1, smallPieces)
			commitBlob(t, s, data)
			s.ageBlobs()
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			edit(t, s.paths.index(), row.damage)
			mustRead(t, openStore(t, s.cfg), data)
		})
	}
}

func FuzzIndex(f *testing.F) {
	whole, err := encodeIndex([]indexed{
		{Digest: digest.FromString("a"), Size: 1, PieceSize: 1, MediaType: manifestType, Used: time.Unix(1, 2).UTC()},
		{Digest: digest.FromString("b"), Size: 0, PieceSize: 4, External: true},
	})
	if err != nil {
		f.Fatal(err)
	}
	_, text, _ := bytes.Cut(whole, []byte("\n"))
	f.Add(text)
	f.Add([]byte("[]"))
	f.Add([]byte(`[{"digest":"sha256:../../x"}]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if list, err := parseIndex(text); err == nil && len(list) > 0 {
			t.Fatal("an index without a checksum is accepted")
		}
		list, err := parseIndex(withChecksum(text))
		if err != nil {
			return
		}
		for _, b := range list {
			if checkDigest(b.Digest) != nil {
				t.Fatalf("bad digest %q", b.Digest)
			}
		}
		again, err := encodeIndex(list)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseIndex(again); err != nil || !slices.EqualFunc(got, list, func(a, b indexed) bool {
			same := a.Used.Equal(b.Used) && a.Scrubbed.Equal(b.Scrubbed)
			a.Used, a.Scrubbed = b.Used, b.Scrubbed
			return same && a == b
		}) {
			t.Fatalf("encoding again gives %v, %v instead of %v", got, err, list)
		}
	})
}
