package mirror

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/send"
)

// hastyBlobs is a mesh that has not checked the bytes from offset from on when it fails.
type hastyBlobs struct {
	content.Mesh
	from int64
}

func (m hastyBlobs) Open(ctx context.Context, want fetch.Request) (send.Content, error) {
	b, err := m.Mesh.Open(ctx, want)
	if err != nil {
		return nil, err
	}
	open := b.(*openBlob)
	return hastyBlob{b, m.from, open.data[m.from:open.cutAt]}, nil
}

type hastyBlob struct {
	send.Content
	from      int64
	unchecked []byte
}

func (hastyBlob) MayGiveWay(func(context.Context) error) {}
func (hastyBlob) Stored() (int64, bool)                  { return 0, false }

func (b hastyBlob) Rest() exchange.Rest {
	return exchange.Rest{From: b.from, Check: &comparer{b.unchecked}}
}

// comparer fails if the first bytes that it gets are not the expected ones.
type comparer struct{ expected []byte }

func (c *comparer) Write(p []byte) (int, error) {
	n := min(len(p), len(c.expected))
	if !bytes.Equal(p[:n], c.expected[:n]) {
		return 0, exchange.ErrRestarted
	}
	c.expected = c.expected[n:]
	return len(p), nil
}

// The registry finishes an answer only if the unchecked bytes that the client has got from the mesh are
// the same as its own. That holds for a range, and for a blob that the mesh cannot read again.
func TestRegistryFinishesOnlyRightBytes(t *testing.T) {
	const size, cutAt = 1 << 20, 300_000
	for name, row := range map[string]struct {
		header          string
		first, from     int64
		lost, wrongByte bool
	}{
		"range":                       {header: "bytes=1000-", first: 1000, from: 200_000},
		"range with a wrong byte":     {header: "bytes=1000-", first: 1000, from: 200_000, wrongByte: true},
		"blob":                        {},
		"blob with a wrong byte":      {wrongByte: true},
		"lost blob":                   {lost: true},
		"lost blob with a wrong byte": {lost: true, wrongByte: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, _, b, target := newBlobWorld(t, Config{}, size)
			right := bytes.Clone(b.data)
			w.direct.add(right)
			w.Join(hastyBlobs{w.mesh, row.from})
			b.cutAt, b.cutErr, b.lost = cutAt, errors.New("gone"), row.lost
			if row.wrongByte {
				b.data[cutAt-1] ^= 1
			}
			rec, req := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, target, nil)
			req.Header.Set("Range", row.header)
			defer func() {
				cut, got := recover() == http.ErrAbortHandler, rec.Body.Bytes()
				if cut != row.wrongByte || cut && len(got) >= len(right[row.first:]) || !cut && !bytes.Equal(got, right[row.first:]) {
					t.Errorf("cut off: %v, after %d bytes", cut, len(got))
				}
			}()
			w.ServeHTTP(rec, req)
		})
	}
}

// If the mesh stalls, the registry sends the rest before CRI-O gives up.
func TestRegistryTakesOverAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, b, target := newBlobWorld(t, Config{}, 1<<20)
		defer w.Close()
		w.direct.add(b.data)
		b.hangAt = 300_000
		began := time.Now()
		rec := w.do(http.MethodGet, target, "User-Agent", "cri-o/1.31")
		if took := time.Since(began); took != 6*time.Second || !bytes.Equal(rec.Body.Bytes(), b.data) {
			t.Errorf("%d bytes after %v", rec.Body.Len(), took)
		}
	})
}

// The mirror goes to the registry only once the mesh no longer expects the blob.
func TestMirrorWaitsWhileTheMeshExpectsBytes(t *testing.T) {
	for name, hang := range map[string]func(*fakeBlob){
		"before it is open":     func(b *fakeBlob) { b.openHang = true },
		"before the first byte": func(b *fakeBlob) { b.hangAt = 0 },
		"midway":                func(b *fakeBlob) { b.hangAt = 300_000 },
	} {
		synctest.Test(t, func(t *testing.T) {
			w, _, b, target := newBlobWorld(t, Config{}, 1<<20)
			defer w.Close()
			w.direct.add(b.data)
			hang(b)
			b.expected = time.Now().Add(5 * time.Minute)
			rec := w.do(http.MethodGet, target, "User-Agent", "cri-o/1.33")
			if late := time.Since(b.expected); late != 0 || !bytes.Equal(rec.Body.Bytes(), b.data) {
				t.Errorf("%s: %d bytes, %v after the mesh has given up", name, rec.Body.Len(), late)
			}
		})
	}
}

// passingBlobs is a mesh without room. It leaves ranges to the registry unless that is away.
type passingBlobs struct{ content.Mesh }

func (m passingBlobs) Open(ctx context.Context, want fetch.Request) (send.Content, error) {
	if !want.OriginDown {
		return nil, store.ErrNoSpace
	}
	return m.Mesh.Open(ctx, want)
}

// downBlobs is a registry that sends no blobs.
type downBlobs struct{}

func (downBlobs) Open(context.Context, fetch.Request) (send.Content, error) {
	return nil, errors.New("503")
}

func TestMeshSendsARangeThatCannotBePassedOn(t *testing.T) {
	w, _, b, target := newBlobWorld(t, Config{}, 1<<20)
	w.Join(passingBlobs{w.mesh})
	w.Mirror.origin.Blobs = downBlobs{}
	rec := w.do(http.MethodGet, target, "Range", "bytes=1000-1999")
	if rec.Code != http.StatusPartialContent || !bytes.Equal(rec.Body.Bytes(), b.data[1000:2000]) {
		t.Errorf("status %d, %d bytes", rec.Code, rec.Body.Len())
	}
}

func TestBlobThatIsPassedOnIsKept(t *testing.T) {
	gone := errors.New("gone")
	for name, row := range map[string]struct {
		fail   func(mesh, registry *fakeBlob)
		header string
		kept   bool
	}{
		"the mesh fails at once":   {fail: func(b, _ *fakeBlob) { b.openErr = gone }, kept: true},
		"the mesh fails midway":    {fail: func(b, _ *fakeBlob) { b.cutAt, b.cutErr = 300_000, gone }, kept: true},
		"the mesh loses its bytes": {fail: func(b, _ *fakeBlob) { b.cutAt, b.cutErr, b.lost = 300_000, gone, true }, kept: true},
		"the disk has no room":     {fail: func(b, _ *fakeBlob) { b.openErr = store.ErrNoSpace }},
		"only a range":             {fail: func(b, _ *fakeBlob) { b.openErr = gone }, header: "bytes=1000-"},
		"the registry breaks off":  {fail: func(b, r *fakeBlob) { b.openErr, r.cutAt, r.cutErr = gone, 300_000, gone }},
		"the registry's bytes are wrong": {fail: func(b, r *fakeBlob) {
			b.openErr = gone
			r.data[0] ^= 1
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w, d, b, target := newBlobWorld(t, Config{}, 1<<20)
			_, atRegistry := w.direct.add(bytes.Clone(b.data))
			row.fail(b, atRegistry)
			defer func() {
				if p := recover(); p != nil && p != http.ErrAbortHandler {
					panic(p)
				}
				kept := false
				for _, k := range w.mesh.keepers {
					kept = kept || k.kept
					isRight := k.public && digest.NewDigest(digest.Canonical, k.sum) == d
					if !k.closed || k.kept && !isRight {
						t.Errorf("the copy is %+v", k)
					}
				}
				if kept != row.kept {
					t.Errorf("kept: %v", kept)
				}
			}()
			w.do(http.MethodGet, target, "Range", row.header)
		})
	}
}
