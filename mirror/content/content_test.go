package content

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/mirror/internal/verified"
	"github.com/meshd-project/meshd/mirror/origin/file"
	"github.com/meshd-project/meshd/mirror/send"
)

// failingMesh delivers a number of bytes, and then fails. It is its own handle.
type failingMesh struct {
	Mesh
	data   []byte // may be wrong
	budget int64
	err    error
	keeps  bool // after the failure, what it has delivered can be read again

	from, to int64 // of the last range that it has written
	open     int
}

func (m *failingMesh) Open(context.Context, fetch.Request) (send.Content, error) {
	m.open++
	return m, nil
}

func (m *failingMesh) Close() error {
	m.open--
	return nil
}

func (m *failingMesh) Size() int64                           { return int64(len(m.data)) }
func (*failingMesh) Has(fetch.Request) bool                  { return false }
func (*failingMesh) SizeFromRanges(fetch.Request) int64      { return -1 }
func (*failingMesh) HasRoom([]fetch.Request) bool            { return true }
func (*failingMesh) NewKeeper(fetch.Request) exchange.Keeper { return nil }
func (*failingMesh) MayGiveWay(func(context.Context) error)  {}
func (*failingMesh) Stored() (int64, bool)                   { return 0, false }

func (m *failingMesh) WriteRange(_ context.Context, w io.Writer, off, n int64) error {
	m.from, m.to = off, off+min(n, m.budget)
	m.budget -= m.to - off
	_, err := w.Write(m.data[off:m.to])
	if err != nil || m.to == off+n {
		return err
	}
	if m.keeps {
		m.budget = m.to - off
	}
	return m.err
}

func (m *failingMesh) Rest() exchange.Rest {
	return exchange.Rest{From: m.from, Check: &comparer{m.data[m.from:m.to]}}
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

// server is an origin in memory.
type server struct {
	direct        Direct
	data          []byte // may be wrong
	ignoresRanges bool
	requests      int
}

func (s *server) Open(ctx context.Context, q fetch.Request) (send.Content, error) {
	s.direct.Limits = new(pace.Limits)
	return s.direct.Open(ctx, q, func(_ context.Context, off, _ int64) (exchange.OriginBody, error) {
		s.requests++
		if s.ignoresRanges {
			off = 0
		}
		return exchange.OriginBody{ReadCloser: io.NopCloser(bytes.NewReader(s.data[off:])), Size: int64(len(s.data)), Offset: off}, nil
	})
}

// readAll returns what a client gets.
func readAll(t *testing.T, mesh *failingMesh, read Read) ([]byte, error) {
	t.Helper()
	r := NewReader()
	r.Join(mesh, Options{})
	read.From = fetch.Mesh | fetch.Direct
	c, err := r.Open(t.Context(), read)
	if err != nil {
		t.Fatal(err)
	}
	var got bytes.Buffer
	for i := 0; err == nil && i < max(1, len(read.Ranges)); i++ {
		part := fetch.Request{Ranges: read.Ranges[i:]}.First()
		err = c.WriteRange(t.Context(), &got, part.Off, part.Len)
	}
	_ = c.Close()
	if mesh.open != 0 {
		t.Errorf("%d handles are open", mesh.open)
	}
	return got.Bytes(), err
}

// Wherever the mesh fails, a layer or file ends with the right bytes, or does not end.
func TestDrawnReadsEndRightOrNotAtAll(t *testing.T) {
	random := make([]byte, 3*copySize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 0))
		size := 100 + r.Int64N(int64(len(random)-100)>>r.IntN(4))
		data := random[:size]
		origin := &server{data: bytes.Clone(data), ignoresRanges: r.IntN(4) == 0}
		read := Read{Request: fetch.Request{Kind: fetch.File, Digest: store.File(nil), Size: size}, Origin: origin}
		want := data
		switch r.IntN(4) {
		case 0, 1:
			read.Kind = []fetch.Kind{fetch.Layer, fetch.File}[r.IntN(2)]
			read.Digest = digest.FromBytes(data)
		case 2:
			sum := verified.Git("", size)
			_, _ = sum.Write(data)
			read.Git = hex.EncodeToString(sum.Sum(nil))
		case 3:
			read.Ranges = []byterange.Span{{Off: size / 2, Len: size / 3}, {Off: 1, Len: size / 3}}
			want = slices.Concat(data[size/2:][:size/3], data[1:][:size/3])
		}
		mesh := &failingMesh{data: bytes.Clone(data), budget: r.Int64N(int64(len(want))), err: store.ErrNoSpace, keeps: r.IntN(2) == 0}
		damaged := read.Ranges == nil && r.IntN(2) == 0
		if damaged {
			[][]byte{mesh.data, origin.data}[r.IntN(2)][r.Int64N(size)] ^= 1
		}
		missing := size - mesh.budget
		onlyTheRest := mesh.keeps && !origin.ignoresRanges && !store.IsFile(read.Digest)

		got, err := readAll(t, mesh, read)
		switch {
		case err != nil && (!damaged || len(got) == len(want)):
			t.Errorf("seed %d: %d of %d bytes: %v", seed, len(got), len(want), err)
		case err == nil && !bytes.Equal(got, want):
			t.Errorf("seed %d: wrong bytes", seed)
		case onlyTheRest && origin.direct.BytesRead() != missing:
			t.Errorf("seed %d: the origin has sent %d bytes, want %d", seed, origin.direct.BytesRead(), missing)
		}
	}
}

func TestWhichErrorsMeanNextSource(t *testing.T) {
	for err, want := range map[error]struct{ plain, signed int }{
		store.ErrNoSpace:          {1, 1},
		store.ErrCorrupt:          {1, 1},
		exchange.ErrNoProvider:    {1, 1},
		exchange.ErrClosed:        {1, 1},
		file.ErrUnauthorized:      {0, 1},
		file.ErrThrottled:         {0, 1},
		file.ErrChanged:           {0, 0},
		exchange.ErrRestarted:     {0, 0},
		exchange.ErrCorruptOrigin: {0, 0},
		exchange.ErrSealed:        {0, 0},
	} {
		for link, requests := range map[*Link]int{nil: want.plain, {}: want.signed} {
			origin := &server{data: []byte("text")}
			_, got := readAll(t, &failingMesh{data: origin.data, err: err}, Read{Origin: origin, Link: link})
			if origin.requests != requests || errors.Is(got, err) != (requests == 0) {
				t.Errorf("%v, link %v: %d requests, %v", err, link, origin.requests, got)
			}
		}
	}
}

// A peer may have told a wrong size. Before the first byte, the response can still take the right one.
func TestNextSourceCorrectsTheSize(t *testing.T) {
	r := NewReader()
	r.Join(&failingMesh{data: []byte("too long"), err: exchange.ErrSize}, Options{})
	q := fetch.Request{Digest: digest.FromString("text"), Size: -1, From: fetch.Mesh | fetch.Direct}
	got := httptest.NewRecorder()
	err := send.Answer{Size: -1, Open: func(int64, int64) (send.Content, error) {
		return r.Open(t.Context(), Read{Request: q, Origin: &server{data: []byte("text")}})
	}}.Send(got, httptest.NewRequest(http.MethodGet, "/", nil))
	if err != nil || got.Body.String() != "text" || got.Header().Get("Content-Length") != "4" {
		t.Errorf("%v %q: %v", got.Header(), got.Body, err)
	}
}

// A digest may name the unpacked bytes of a file that its server sends compressed.
func TestCacheGivesWayOnlyToAnOriginWithTheSameSize(t *testing.T) {
	for sent, want := range map[string]error{"text": nil, "zip": exchange.ErrSize} {
		c := Content{size: 4, read: Read{Origin: &server{data: []byte(sent)}}}
		if err := c.probe(t.Context()); !errors.Is(err, want) {
			t.Errorf("%s: %v", sent, err)
		}
	}
}
