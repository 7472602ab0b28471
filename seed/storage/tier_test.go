package storage

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	"go.uber.org/goleak"
	"golang.org/x/sync/semaphore"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// faultyBucket is a bucket in memory that fails as a test tells it to.
type faultyBucket struct {
	memory
	mu       sync.Mutex
	readErr  error
	writeErr error
	corrupt  bool // the first byte of each read is wrong
	silent   bool // reads get no data
	slow     bool // reads get a byte every 9 s
	opens    int
}

func (m *faultyBucket) set(f func(*faultyBucket)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(m)
}

func (m *faultyBucket) Open(ctx context.Context, d digest.Digest) (store.Object, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.opens++
	if m.readErr != nil {
		return nil, m.readErr
	}
	o, err := m.memory.Open(ctx, d)
	if err != nil {
		return nil, err
	}
	return faultyObject{o, m}, nil
}

func (m *faultyBucket) Keep(ctx context.Context, d digest.Digest, o store.Outline, r io.ReaderAt) error {
	m.mu.Lock()
	err := m.writeErr
	m.mu.Unlock()
	if err != nil {
		return err
	}
	return m.memory.Keep(ctx, d, o, r)
}

// httpError is a failed request, as AWS's SDK reports it.
type httpError int

func (e httpError) Error() string       { return http.StatusText(int(e)) }
func (e httpError) HTTPStatusCode() int { return int(e) }

type faultyObject struct {
	store.Object
	m *faultyBucket
}

// Stream implements streamer.
func (o faultyObject) Stream(ctx context.Context, off, n int64) (io.ReadCloser, error) {
	o.m.mu.Lock()
	defer o.m.mu.Unlock()
	if o.m.readErr != nil {
		return nil, o.m.readErr
	}
	if o.m.silent {
		r, w := io.Pipe()
		context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
		return r, nil
	}
	b := make([]byte, n)
	if _, err := o.ReadAt(b, off); err != nil && err != io.EOF {
		return nil, err
	}
	if o.m.corrupt {
		b[0]++
	}
	if o.m.slow {
		return io.NopCloser(&slowReader{ctx, b}), nil
	}
	return io.NopCloser(&ctxReader{ctx, bytes.NewReader(b)}), nil
}

// ctxReader fails when its context ends, like the body of a response.
type ctxReader struct {
	ctx context.Context
	r   io.Reader
}

func (a *ctxReader) Read(p []byte) (int, error) {
	if err := a.ctx.Err(); err != nil {
		return 0, err
	}
	return a.r.Read(p)
}

// slowReader returns a byte every 9 s.
type slowReader struct {
	ctx  context.Context
	data []byte
}

func (d *slowReader) Read(p []byte) (int, error) {
	select {
	case <-time.After(9 * time.Second):
		n := copy(p[:1], d.data)
		d.data = d.data[n:]
		return n, nil
	case <-d.ctx.Done():
		return 0, d.ctx.Err()
	}
}

// testOrigin is the origin behind the bucket: a registry, which the real registry client reads.
type testOrigin struct {
	exchange.Origin
	registry *origintest.Registry
	client   *origin.Client
}

func newOrigin(t *testing.T, blobs ...[]byte) testOrigin {
	t.Helper()
	reg := origintest.New()
	for _, data := range blobs {
		reg.PushBlob(data)
	}
	client, err := origin.New(origin.Config{Transport: reg})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return testOrigin{registry: reg, client: client}
}

func (o testOrigin) Blob(ctx context.Context, q exchange.OriginRequest) (exchange.OriginBody, error) {
	b, err := o.client.Blob(ctx, origin.BlobRequest{Ref: oci.Ref{Registry: "registry.example", Repository: "r"}, Digest: q.Digest, Offset: q.Off, Length: q.N})
	if err != nil {
		return exchange.OriginBody{}, err
	}
	return exchange.OriginBody{ReadCloser: b, Size: b.Size, Offset: b.Offset, Ranged: b.Ranged}, nil
}

func (o testOrigin) requests() int { return o.registry.Sent(origintest.Blobs).Gets }

// size of the test blobs: several pieces, of which the last is short.
const size = 5<<20 + 100

func pieceSize(size int64) int64 { return swarm.LayoutOf(size).PieceSize }

func outline(data []byte) store.Outline {
	o := store.Outline{Size: int64(len(data)), PieceSize: pieceSize(int64(len(data)))}
	l := swarm.LayoutOf(o.Size)
	for i := range l.Pieces() {
		off, n := l.Span(swarm.PieceIndex(i))
		o.Hashes = append(o.Hashes, sha256.Sum256(data[off:off+n]))
	}
	return o
}

func openStore(t *testing.T, dir string) *store.Store {
	t.Helper()
	s, err := store.Open(store.Config{Dir: dir, MinFree: -1, PieceSize: pieceSize})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

var ref = swarm.OriginRef{Registry: "registry.example", Repository: "r"}

// nameOf returns the name of a blob of ref in the local store, which is that of its private copy.
func nameOf(d digest.Digest) digest.Digest {
	name, _ := store.Scoped(ref.Registry, d)
	return name
}

func publicName(d digest.Digest) digest.Digest { return blobCopy{nameOf(d), public}.nameInBucket() }

func fillPublic(t *testing.T, s *store.Store, data []byte) {
	t.Helper()
	name := nameOf(digest.FromBytes(data))
	fill(t, s, name, data)
	s.MarkPublic(name)
}

// fill stores a blob as a pull would.
func fill(t *testing.T, s *store.Store, d digest.Digest, data []byte) {
	t.Helper()
	o := outline(data)
	p, err := s.Begin(d, o.Size, o.PieceSize)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for i, hash := range o.Hashes {
		off := int64(i) * o.PieceSize
		if err := p.FinishPiece(i, 0, data[off:min(off+o.PieceSize, o.Size)], hash, store.Step{}, nil); err != nil {
			t.Fatal(err)
		}
	}
	b, err := p.Commit(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_ = b.Close()
}

func keep(t *testing.T, k store.Backend, d digest.Digest, data []byte) {
	t.Helper()
	if err := k.Keep(t.Context(), d, outline(data), bytes.NewReader(data)); err != nil {
		t.Fatal(err)
	}
}

// run runs a tier until the end of the test.
func run(t *testing.T, tier *Tier) {
	done := make(chan error)
	go func() { done <- tier.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// Each blob of the local store is written to the bucket once, by one of several seeds.
func TestWriteThrough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &faultyBucket{}
		data := sample(1, size)
		d := digest.FromBytes(data)
		private, err := store.Scoped("other.example", d)
		if err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		first := openStore(t, dir)
		fillPublic(t, first, data)
		fill(t, first, private, data)
		fill(t, first, store.File([]byte("x")), data)
		tier := New(m, first)
		tier.WritePrivate = true
		run(t, tier)
		second := openStore(t, t.TempDir())
		fillPublic(t, second, data)
		other := New(m, second)
		run(t, other)
		time.Sleep(time.Minute)
		for _, name := range []digest.Digest{publicName(d), private} {
			if got := m.Kept(name); got != 1 {
				t.Errorf("%s: written %d times", name, got)
			}
		}
		if m.Kept(store.File([]byte("x"))) != 0 {
			t.Error("a plain file was written")
		}
		if s := tier.State(); s.Pending != 0 || s.Write.Problem != "" || s.BlobsOut+other.State().BlobsOut != 2 {
			t.Errorf("state: %+v", s)
		}
		opens := m.opens
		time.Sleep(time.Hour)
		if m.opens != opens {
			t.Errorf("%d requests with nothing to write", m.opens-opens)
		}
	})
}

func TestPrivateBlobsStayOutOfTheBucketByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, local, data := &faultyBucket{}, openStore(t, t.TempDir()), sample(1, size)
		private, err := store.Scoped("registry.example", digest.FromBytes(data))
		if err != nil {
			t.Fatal(err)
		}
		fill(t, local, private, data)
		tier := New(m, local)
		run(t, tier)
		time.Sleep(time.Minute)
		if s := tier.State(); m.Kept(private) != 0 || s.Pending != 0 {
			t.Errorf("state: %+v", s)
		}
	})
}

// After failures of the bucket the pauses get longer. All blobs are written when it works again.
func TestWriteFails(t *testing.T) {
	for problem, err := range map[string]error{
		"full": store.ErrNoSpace, "forbidden": httpError(http.StatusForbidden), "slow": context.DeadlineExceeded, "unreachable": errors.New("no route to host"),
	} {
		t.Run(problem, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &faultyBucket{writeErr: err}
				s := openStore(t, t.TempDir())
				tier := New(m, s)
				run(t, tier)
				var names []digest.Digest
				for i := range 3 {
					data := sample(uint64(i), 1000)
					names = append(names, publicName(digest.FromBytes(data)))
					fillPublic(t, s, data)
				}
				time.Sleep(24 * time.Hour)
				state := tier.State()
				if state.Pending != 3 || state.Write.Problem != problem || state.Write.Failed > 12*25 || state.Write.Failed < 100 {
					t.Errorf("state: %+v", state)
				}
				m.set(func(m *faultyBucket) { m.writeErr = nil })
				time.Sleep(maxPause + scanInterval)
				for _, d := range names {
					if m.Kept(d) != 1 {
						t.Errorf("%s is lost", d)
					}
				}
				if state := tier.State(); state.Pending != 0 || state.Write.Problem != "" {
					t.Errorf("state: %+v", state)
				}
			})
		})
	}
}

func slice(data []byte, off, n int64) []byte {
	end := int64(len(data))
	if n >= 0 {
		end = min(off+n, end)
	}
	return data[off:end]
}

// Whole blobs and ranges of whole pieces are read from the bucket, all else from the registry.
func TestReadThrough(t *testing.T) {
	m, data := &faultyBucket{}, sample(1, size)
	d := digest.FromBytes(data)
	private, err := store.Scoped("registry.example", d)
	if err != nil {
		t.Fatal(err)
	}
	keep(t, m, publicName(d), data)
	keep(t, m, private, data)
	ps := pieceSize(size)
	other := swarm.OriginRef{Registry: "other.example", Repository: "r"}
	for name, row := range map[string]struct {
		d       digest.Digest
		ref     swarm.OriginRef
		auth    string
		off, n  int64
		origins int
	}{
		"whole":                            {d, ref, "", 0, -1, 0},
		"first pieces":                     {d, ref, "", 0, 2 * ps, 0},
		"part of a piece":                  {d, ref, "", ps, 10, 0},
		"last piece":                       {d, ref, "", size / ps * ps, -1, 0},
		"over the end":                     {d, ref, "", size / ps * ps, ps, 0},
		"private":                          {d, ref, "Bearer x", 0, -1, 0},
		"private blob of another registry": {d, other, "Bearer x", 0, -1, 1},
		"public blob of another registry":  {d, other, "", 0, -1, 1},
		"not from the start of a piece":    {d, ref, "", 1, 10, 1},
		"not in the bucket":                {digest.FromString("x"), ref, "", 0, -1, 1},
	} {
		blobs := map[digest.Digest][]byte{d: data, digest.FromString("x"): []byte("x")}
		r := newOrigin(t, blobs[row.d])
		tier := New(m, openStore(t, t.TempDir()))
		body, err := tier.Origin(r).Blob(t.Context(), exchange.OriginRequest{Ref: row.ref, Authorization: row.auth, Digest: row.d, Off: row.off, N: row.n})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := io.ReadAll(body)
		body.Close()
		if err != nil || !bytes.Equal(got, slice(blobs[row.d], row.off, row.n)) || body.Offset != row.off || r.requests() != row.origins {
			t.Errorf("%s: %d bytes, %v, from %d, %d requests to the registry", name, len(got), err, body.Offset, r.requests())
		}
	}
}

// If the bucket fails, stalls or has wrong data, the blob comes from the registry.
func TestReadFails(t *testing.T) {
	for problem, fault := range map[string]func(*faultyBucket){
		"forbidden":   func(m *faultyBucket) { m.readErr = httpError(http.StatusForbidden) },
		"unreachable": func(m *faultyBucket) { m.readErr = errors.New("no route to host") },
		"slow":        func(m *faultyBucket) { m.silent = true },
		"":            func(m *faultyBucket) { m.corrupt = true }, // concerns one blob, not the bucket
	} {
		t.Run(problem, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, data := &faultyBucket{}, sample(1, size)
				d := digest.FromBytes(data)
				keep(t, m, publicName(d), data)
				m.set(fault)
				r := newOrigin(t, data)
				tier := New(m, openStore(t, t.TempDir()))
				o := tier.Origin(r)
				var got []byte
				for try := 0; try < 2 && len(got) == 0; try++ { // the swarm retries as well
					body, err := o.Blob(t.Context(), exchange.OriginRequest{Ref: ref, Digest: d, N: -1})
					if err != nil {
						t.Fatal(err)
					}
					got, err = io.ReadAll(body)
					body.Close()
					if (err == nil) != (len(got) == size) {
						t.Errorf("%d bytes, %v", len(got), err)
					}
				}
				if !bytes.Equal(got, data) || r.requests() != 1 {
					t.Errorf("%d bytes, %d requests to the registry", len(got), r.requests())
				}
				if s := tier.State(); s.Read.Problem != problem {
					t.Errorf("state: %+v", s)
				}
			})
		})
	}
}

// Reads that wait for memory behind those of a bucket that hangs go to the registry. They do not
// try the bucket one after the other.
func TestReadsDoNotQueueForHangingBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, data := &faultyBucket{silent: true}, sample(1, size)
		d := digest.FromBytes(data)
		keep(t, m, publicName(d), data)
		r := newOrigin(t, data)
		o := &readThrough{Origin: r, tier: New(m, openStore(t, t.TempDir())), memory: semaphore.NewWeighted(pieceSize(size))}
		var reads sync.WaitGroup
		for range 4 {
			reads.Go(func() {
				if body, err := o.Blob(t.Context(), exchange.OriginRequest{Ref: ref, Digest: d, N: pieceSize(size)}); err == nil {
					_, _ = io.Copy(io.Discard, body)
					body.Close()
				}
			})
		}
		reads.Wait()
		if r.requests() != 3 {
			t.Errorf("%d of 3 waiting reads went to the registry", r.requests())
		}
	})
}

// A bucket counts as slow if it sends less than the minimum rate, but not because its reader is
// slow.
func TestSlowBucket(t *testing.T) {
	for _, slow := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m, data := &faultyBucket{slow: slow}, sample(1, size)
			d := digest.FromBytes(data)
			keep(t, m, publicName(d), data)
			tier := New(m, openStore(t, t.TempDir()))
			body, err := tier.Origin(newOrigin(t)).Blob(t.Context(), exchange.OriginRequest{Ref: ref, Digest: d, N: -1})
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
			began, total := time.Now(), 0
			buf := make([]byte, 256<<10)
			for err == nil {
				var n int
				n, err = body.Read(buf)
				total += n
				time.Sleep(15 * time.Second) // the reader's own pause
			}
			switch s := tier.State(); {
			case slow && (s.Read.Problem != "slow" || time.Since(began) > time.Minute):
				t.Errorf("a byte every 9 s: %+v after %v", s, time.Since(began))
			case !slow && (err != io.EOF || total != size || s.Read.Problem != ""):
				t.Errorf("a slow reader: %d bytes, %v, %+v", total, err, s)
			}
		})
	}
}

// A corrupt blob in the bucket is written again as soon as the local store has a good copy.
func TestCorruptBlobIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, data := &faultyBucket{corrupt: true}, sample(1, size)
		d := digest.FromBytes(data)
		keep(t, m, publicName(d), data)
		s := openStore(t, t.TempDir())
		tier := New(m, s)
		run(t, tier)
		r := newOrigin(t, data)
		read := func() error {
			body, err := tier.Origin(r).Blob(t.Context(), exchange.OriginRequest{Ref: ref, Digest: d, N: -1})
			if err != nil {
				return err
			}
			defer body.Close()
			_, err = io.Copy(io.Discard, body)
			return err
		}
		if err := read(); !errors.Is(err, store.ErrDigestMismatch) {
			t.Errorf("wrong bytes: %v", err)
		}
		fillPublic(t, s, data)
		m.set(func(m *faultyBucket) { m.corrupt = false })
		time.Sleep(time.Minute)
		if n := m.Kept(publicName(d)); n != 2 {
			t.Errorf("written %d times, want one more write", n)
		}
		if err := read(); err != nil || r.requests() != 0 {
			t.Errorf("%d requests to the registry, %v", r.requests(), err)
		}
	})
}

// A blob that matches its outline but not its digest never becomes complete. It is read from the
// registry in the end.
func TestWrongOutline(t *testing.T) {
	m, data := &faultyBucket{}, sample(1, size)
	d := digest.FromBytes(data)
	keep(t, m, store.File([]byte("wrong")), sample(2, size))
	wrong := wrongBlob{m, store.File([]byte("wrong"))}
	r := newOrigin(t, data)
	o := New(wrong, openStore(t, t.TempDir())).Origin(r)
	for range 3 {
		body, err := o.Blob(t.Context(), exchange.OriginRequest{Ref: ref, Digest: d, N: -1})
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.ReadAll(body)
		body.Close()
		if err != nil {
			t.Fatal(err)
		}
	}
	if r.requests() != 1 {
		t.Errorf("%d requests to the registry", r.requests())
	}
}

// wrongBlob is a bucket that returns the same blob for every digest.
type wrongBlob struct {
	*faultyBucket
	name digest.Digest
}

func (p wrongBlob) Open(ctx context.Context, _ digest.Digest) (store.Object, error) {
	return p.faultyBucket.Open(ctx, p.name)
}
