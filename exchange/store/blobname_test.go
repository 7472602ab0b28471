package store

import (
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"testing"

	"github.com/meshd-project/meshd/e2e/testlog"
	"github.com/opencontainers/go-digest"
)

func TestFile(t *testing.T) {
	a, b := File([]byte("a")), File([]byte("b"))
	if a == b || !IsFile(a) || !IsFile(b) || checkDigest(a) != nil {
		t.Errorf("File returns %s and %s", a, b)
	}
	if content, scoped := Content(a); content != a || scoped {
		t.Errorf("a file has content %s, %v", content, scoped)
	}
	scoped, _ := Scoped("a.example", digest.FromString("x"))
	for _, d := range []digest.Digest{"", "x", digest.FromString("x"), digest.SHA512.FromString("x"), scoped, a[:40], a + "0", digest.Digest(filePrefix)} {
		if IsFile(d) {
			t.Errorf("IsFile(%q) is true", d)
		}
	}
}

// Every name that IsFile accepts is a valid digest, and never the name of a private blob.
func FuzzIsFile(f *testing.F) {
	f.Add(string(File(nil)))
	f.Add(scopedPrefix)
	f.Fuzz(func(t *testing.T, name string) {
		d := digest.Digest(name)
		if _, scoped := Content(d); IsFile(d) && (scoped || checkDigest(d) != nil) {
			t.Fatalf("File name %q has an invalid or private digest", name)
		}
	})
}

// writeFilePieces writes all pieces of data into p, the Partial of a blob named by File.
func writeFilePieces(t *testing.T, p *Partial, data []byte) {
	t.Helper()
	for i := range p.Pieces() {
		off, n := p.layout.span(i)
		part := data[off : off+n]
		if err := p.WritePiece(i, part, sha256.Sum256(part), nil); err != nil {
			t.Fatal(err)
		}
	}
}

// A blob named by File is complete once it has all pieces. It survives a restart, but is dropped
// if its sidecar is lost, because nothing else can verify it.
func TestFileBlob(t *testing.T) {
	for _, size := range []int{100, 3*smallPieces + 5} {
		data, name := sample(1, size), File([]byte("name"))
		s := tempStore(t)
		p, err := s.Begin(name, int64(size), smallPieces)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Root(); !errors.Is(err, ErrIncomplete) {
			t.Errorf("root without pieces: %v", err)
		}
		if err := p.Verify(t.Context()); !errors.Is(err, ErrIncomplete) {
			t.Errorf("verify without pieces: %v", err)
		}
		writeFilePieces(t, p, data)
		if err := p.Verify(t.Context()); err != nil {
			t.Fatal(err)
		}
		b, err := p.Commit(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		b.Close()
		p.Close()

		s = s.reopened(t)
		got, err := s.Get(name)
		if err != nil {
			t.Fatalf("after a restart: %v", err)
		}
		back := make([]byte, size)
		if _, err := got.ReadAt(back, 0); err != nil || string(back) != string(data) {
			t.Errorf("other bytes after a restart: %v", err)
		}
		got.Close()

		if err := os.Remove(s.paths.meta(name)); err != nil {
			t.Fatal(err)
		}
		if b, err := s.reopened(t).Get(name); err == nil {
			b.Close()
			t.Error("a File without its sidecar is served")
		}
	}
}

func TestRootDependsOnBytes(t *testing.T) {
	roots := map[Hash]bool{}
	s := tempStore(t)
	for i, data := range [][]byte{sample(1, 3000), sample(2, 3000), append(sample(1, 1024), sample(2, 1976)...)} {
		p, err := s.Begin(File([]byte{byte(i)}), 3000, smallPieces)
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		writeFilePieces(t, p, data)
		root, err := p.Root()
		if err != nil || roots[root] {
			t.Errorf("root of file %d: %x, %v", i, root, err)
		}
		roots[root] = true
	}
}

func TestScoped(t *testing.T) {
	d := digest.FromString("secret")
	seen := map[digest.Digest]bool{d: true}
	for _, registry := range []string{"a.example", "b.example", "a.example:443"} {
		id, err := Scoped(registry, d)
		if err != nil || id.Validate() != nil || checkDigest(id) != nil || seen[id] {
			t.Fatalf("%s: %q, %v", registry, id, err)
		}
		seen[id] = true
		if content, scoped := Content(id); content != d || !scoped {
			t.Errorf("%s: content %s, %v", registry, content, scoped)
		}
		if _, err := Scoped(registry, id); !errors.Is(err, ErrInvalid) {
			t.Errorf("scoped twice: %v", err)
		}
	}
	for _, d := range []digest.Digest{d, digest.SHA512.FromString("x"), digest.SHA384.FromString("x"), "sha512:6d65736864", "", "x"} {
		if content, scoped := Content(d); content != d || scoped {
			t.Errorf("%q: content %q, %v", d, content, scoped)
		}
	}
	for _, d := range []digest.Digest{"", "sha256:x", digest.SHA384.FromString("x"), File(nil)} {
		if id, err := Scoped("a.example", d); err == nil {
			t.Errorf("Scoped of %q returns %q, want an error", d, id)
		}
	}
}

// For every valid name, Content returns a valid digest. For a name that Scoped made, it returns
// the digest that Scoped was given.
func FuzzContent(f *testing.F) {
	id, _ := Scoped("a.example", digest.FromString("x"))
	f.Add(string(id), "a.example")
	f.Add("sha512:"+string(make([]byte, 128)), "")
	f.Fuzz(func(t *testing.T, name, registry string) {
		d := digest.Digest(name)
		if d.Validate() != nil {
			return
		}
		content, scoped := Content(d)
		if content.Validate() != nil || scoped == (content == d) {
			t.Fatalf("Content of %q: %q, %v", name, content, scoped)
		}
		if id, err := Scoped(registry, content); err == nil {
			if back, ok := Content(id); !ok || back != content {
				t.Fatalf("%q comes back as %q", content, back)
			}
		}
	})
}

// A private blob is verified against its content digest when it arrives, when it is resumed,
// and when its sidecar is lost. It is not served under its plain digest or to another registry.
func TestScopedBlob(t *testing.T) {
	testlog.To(t)
	for _, pieces := range []int{1, 3} {
		data := []byte("0123456789abcdef")
		size, pieceSize := int64(len(data)), int64((len(data)+pieces-1)/pieces)
		d := digest.FromBytes(data)
		id, err := Scoped("a.example", d)
		if err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		open := func() *Store {
			s, err := Open(Config{Dir: dir, PieceSize: func(int64) int64 { return pieceSize }})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		write := func(s *Store, data []byte) *Partial {
			p, err := s.Begin(id, size, pieceSize)
			if err != nil {
				t.Fatal(err)
			}
			for i := range p.Pieces() {
				part := data[int64(i)*pieceSize : min(int64(i+1)*pieceSize, size)]
				if err := p.WritePiece(i, part, sha256.Sum256(part), nil); err != nil {
					t.Fatal(err)
				}
			}
			return p
		}
		s := open()
		wrong := []byte("0123456789abcdeX")
		p := write(s, wrong)
		if err := p.Verify(context.Background()); !errors.Is(err, ErrDigestMismatch) {
			t.Fatalf("wrong bytes: %v", err)
		}
		if err := p.Discard(); err != nil {
			t.Fatal(err)
		}
		p = write(s, data)
		b, err := p.Commit(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		b.Close()
		p.Close()
		for _, other := range []digest.Digest{d, must(Scoped("b.example", d))} {
			if _, err := s.Get(other); !errors.Is(err, ErrNotFound) {
				t.Errorf("%s: %v", other, err)
			}
		}
		s.Close()
		if err := os.Remove(paths{dir}.meta(id)); err != nil {
			t.Fatal(err)
		}
		s = open()
		if b, err = s.Get(id); err != nil {
			t.Fatalf("without its sidecar: %v", err)
		}
		b.Close()
		s.Close()
		if err := os.Remove(paths{dir}.meta(id)); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(paths{dir}.blob(id), wrong, 0o600); err != nil {
			t.Fatal(err)
		}
		s = open()
		if _, err := s.Get(id); !errors.Is(err, ErrNotFound) {
			t.Errorf("get with wrong data and no sidecar: %v", err)
		}
		s.Close()
	}
}

func must(d digest.Digest, err error) digest.Digest {
	if err != nil {
		panic(err)
	}
	return d
}

func TestSiblingIsInTheSameRegistry(t *testing.T) {
	short, long := digest.FromString("x"), digest.SHA512.FromString("x")
	for _, pair := range [][2]digest.Digest{{short, long}, {long, short}} {
		name, _ := Scoped("a.example", pair[0])
		want, _ := Scoped("a.example", pair[1])
		if got := Sibling(name, pair[1]); got != want || got == "" {
			t.Errorf("the sibling of %s is %q, want %q", name, got, want)
		}
	}
	if got := Sibling(short, short); got != "" {
		t.Errorf("a bare digest has the sibling %s", got)
	}
}
