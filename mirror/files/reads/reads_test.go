package reads

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/byterange"
)

const right, wrong = "right bytes", "WRONG BYTES"

var (
	version = store.File([]byte("a version"))
	whole   = byterange.Run{End: int64(len(right))}
	start   = byterange.Run{End: 6}
	rest    = byterange.Run{Off: 6, End: whole.End}
)

// mesh has tables on connected hosts, and stands in for their exchanges and the file's server.
type mesh struct {
	t      testing.TB
	nodes  []*Table
	sends  string                   // what the server sends now
	copies int                      // that it has sent
	blobs  map[digest.Digest]string // what each read has got
}

func newMesh(t testing.TB, size int) *mesh {
	net, err := mocknet.FullMeshConnected(size)
	if err != nil {
		t.Fatal(err)
	}
	m := &mesh{t: t, sends: right, blobs: map[digest.Digest]string{}}
	for _, h := range net.Hosts() {
		s, err := store.Open(store.Config{Dir: t.TempDir(), MinFree: -1})
		if err != nil {
			t.Fatal(err)
		}
		m.nodes = append(m.nodes, New(Config{
			File: filepath.Join(t.TempDir(), "reads"), Host: h, Store: s, Members: h.Network().Peers,
			Settled: func(context.Context) error { return nil }, KnownToAll: func() []peer.ID { return nil },
		}))
	}
	t.Cleanup(func() {
		for _, n := range m.nodes {
			n.Close()
			_ = n.cfg.Store.Close()
		}
		_ = net.Close()
	})
	return m
}

func (m *mesh) restart(nodes ...int) {
	for _, i := range nodes {
		m.nodes[i].Close()
		m.nodes[i] = New(m.nodes[i].cfg)
	}
}

// begin starts a download, which runs until finish or Close.
func (m *mesh) begin(node int, w Wish) *Download {
	d := m.nodes[node].Choose(m.t.Context(), version, w)
	d.Open(!w.Range.IsEmpty() && (w.Resumes == 0 || w.Resumes == d.Tag))
	return d
}

// content returns the bytes of a download's read.
func (m *mesh) content(d *Download) string {
	if _, ok := m.blobs[d.Name]; !ok {
		m.blobs[d.Name] = m.sends
		m.copies++
	}
	return m.blobs[d.Name]
}

// keep stores a blob as the exchange does.
func (m *mesh) keep(n *Table, name digest.Digest, content string) error {
	p, err := n.cfg.Store.Begin(name, int64(len(content)), 512<<10)
	if errors.Is(err, store.ErrComplete) {
		return nil
	}
	if err != nil {
		return err
	}
	defer p.Close()
	if err := p.FinishPiece(0, 0, []byte(content), sha256.Sum256([]byte(content)), store.Step{}, nil); err != nil {
		return err
	}
	root, err := p.Root()
	if err = errors.Join(err, n.Seal(name, root)); err != nil {
		return err
	}
	b, err := p.Commit(m.t.Context())
	if err != nil {
		return err
	}
	return b.Close()
}

// fetch brings all of a download's read to its node.
func (m *mesh) fetch(d *Download) string {
	m.t.Helper()
	if err := m.keep(d.table, d.Name, m.content(d)); err != nil {
		m.t.Fatal(err)
	}
	return m.content(d)
}

func (m *mesh) finish(d *Download) string {
	m.t.Helper()
	defer d.Close(whole)
	return m.fetch(d)
}

func (m *mesh) get(node int) string {
	m.t.Helper()
	return m.finish(m.begin(node, Wish{}))
}

func (m *mesh) wantCopies(want int) {
	m.t.Helper()
	if m.copies != want {
		m.t.Errorf("the server has sent %d copies, want %d", m.copies, want)
	}
}

func TestRolloutCostsOneCopyAndAllLaterHostsOneMore(t *testing.T) {
	const hosts = 4
	m := newMesh(t, 3*hosts)
	for wave, copies := range []int{1, 2, 2} {
		downloads := make([]*Download, hosts)
		var begun sync.WaitGroup
		for i := range downloads {
			begun.Go(func() { downloads[i] = m.begin(wave*hosts+i, Wish{}) })
		}
		begun.Wait()
		for _, d := range downloads {
			if d.Again != (wave > 0) {
				t.Errorf("wave %d: read before: %v", wave+1, d.Again)
			}
			m.finish(d)
		}
		m.wantCopies(copies)
	}
}

// The witness is in turn the host that stays, the second reader, and a later host.
func TestHostsThatComeAndGoCostOneCopyTogether(t *testing.T) {
	const hosts = 4
	for first := range hosts {
		m := newMesh(t, hosts)
		var ids []peer.ID
		for _, n := range m.nodes {
			ids = append(ids, n.cfg.Host.ID())
		}
		ranked := topRanked(keyOf(version), ids, hosts)
		node := func(turn int) int { return slices.Index(ids, ranked[(first+turn)%hosts]) }
		m.get(node(0))
		for turn := 1; turn < hosts; turn++ {
			m.get(node(turn))
			m.nodes[node(turn)].Close()
			m.restart(node(0))
		}
		m.wantCopies(2)
	}
}

func TestReadEndsForNewDownloadsWhileSlowOnesStillRun(t *testing.T) {
	m := newMesh(t, 3)
	m.sends = wrong
	fast, slow := m.begin(0, Wish{}), m.begin(1, Wish{})
	m.finish(fast)
	m.sends = right
	if got := m.get(2); got != right || slow.Read != fast.Read {
		t.Errorf("a later download gets %q", got)
	}
}

// In each history the server sends wrong bytes once, and nodes restart or evict at any time.
func TestOneBadResponseReachesOnlyItsOwnDownload(t *testing.T) {
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := newMesh(t, 3)
		badCopy, evicts := rng.IntN(3), seed%3 == 0
		for step := range 10 {
			m.sends = right
			if m.copies == badCopy {
				m.sends = wrong
			}
			before := m.copies
			if got := m.get(rng.IntN(3)); got != right && m.copies == before {
				t.Errorf("seed %d, step %d: wrong bytes from the mesh", seed, step)
			}
			if rng.IntN(2) == 0 {
				m.restart(rng.Perm(3)[:1+rng.IntN(3)]...)
			}
			if s := m.nodes[rng.IntN(3)].cfg.Store; evicts {
				for _, b := range s.List() {
					_ = s.Delete(b.Digest)
				}
			}
		}
		if want := map[bool]int{true: 3, false: 2}[badCopy < 2]; !evicts && m.copies != want {
			t.Errorf("seed %d: %d copies, want %d", seed, m.copies, want)
		}
		for i, n := range m.nodes {
			if blobs := n.cfg.Store.List(); len(blobs) > 1 {
				t.Errorf("seed %d: node %d keeps %d reads", seed, i, len(blobs))
			}
		}
	}
}

func TestResumeStaysWithItsReadOrStartsOver(t *testing.T) {
	for name, row := range map[string]struct {
		first    string
		complete bool // on the first node
		between  func(*mesh)
		node     int
		resumes  bool
	}{
		"on the same host":            {wrong, true, func(*mesh) {}, 0, true},
		"after a restart":             {wrong, true, func(m *mesh) { m.restart(0, 1) }, 0, true},
		"on another host":             {wrong, true, func(*mesh) {}, 1, false},
		"on a host with another read": {wrong, true, func(m *mesh) { m.get(1); m.restart(0, 1) }, 1, false},
		"the read was left":           {wrong, false, func(*mesh) {}, 0, false},
		"two other reads agree":       {wrong, true, func(m *mesh) { m.get(1); m.get(1) }, 0, false},
		"another read agrees":         {right, true, func(m *mesh) { m.get(1); m.restart(0, 1) }, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, 2)
			m.sends = row.first
			cut := m.begin(0, Wish{})
			if m.content(cut); row.complete {
				m.fetch(cut)
			}
			cut.Close(byterange.Run{})
			m.sends = right
			row.between(m)
			d := m.begin(row.node, Wish{Range: rest, Resumes: cut.Tag})
			want := right
			if row.resumes {
				want = row.first
			}
			if got := m.content(d); got != want || (d.Tag == cut.Tag) != row.resumes {
				t.Errorf("got %q, want %q; the tag has stayed: %v", got, want, d.Tag == cut.Tag)
			}
		})
	}
}

func TestRangesOfOneDownloadHaveOneRead(t *testing.T) {
	m := newMesh(t, 2)
	head := m.nodes[0].Choose(t.Context(), version, Wish{HeaderOnly: true})
	m.sends = wrong
	for _, want := range []string{wrong, right, right, right} {
		var got string
		for _, part := range []byterange.Run{probe, start, rest} {
			d := m.begin(0, Wish{Range: part})
			if content := m.fetch(d); part != probe {
				got += content[part.Off:part.End]
			}
			if want == wrong && d.Tag != head.Tag {
				t.Error("the HEAD had another tag")
			}
			d.Close(part)
			m.sends = right
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	m.wantCopies(3)
}

func TestFileWithoutAReadIDCountsAsReadOnce(t *testing.T) {
	for stored, copies := range map[string]int{right: 1, wrong: 2} {
		m := newMesh(t, 2)
		if err := m.keep(m.nodes[0], version, stored); err != nil {
			t.Fatal(err)
		}
		for _, node := range []int{0, 1, 0, 1} {
			if got := m.get(node); got != right {
				t.Errorf("stored %q: node %d gets %q", stored, node, got)
			}
		}
		m.wantCopies(copies)
	}
}

func TestNewReadDeletesThePiecesOfOneThatWasLeft(t *testing.T) {
	m := newMesh(t, 1)
	s := m.nodes[0].cfg.Store
	left := m.begin(0, Wish{})
	p, err := s.Begin(left.Name, 2, 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(p.FinishPiece(0, 0, []byte{1}, sha256.Sum256([]byte{1}), store.Step{}, nil), p.Close()); err != nil || len(s.List()) != 1 {
		t.Fatal(s.List(), err)
	}
	left.Close(byterange.Run{})
	m.begin(0, Wish{})
	if blobs := s.List(); len(blobs) > 0 {
		t.Errorf("the store has %v", blobs)
	}
}

func TestConfirmedReadRefusesOtherBytes(t *testing.T) {
	m := newMesh(t, 2)
	m.get(0)
	m.get(0)
	d := m.begin(1, Wish{})
	if err := m.keep(m.nodes[1], d.Name, wrong); !errors.Is(err, ErrOtherContent) {
		t.Errorf("got %v", err)
	}
}

func TestLostRecordsAndWitnessesCostOnlyCopies(t *testing.T) {
	m := newMesh(t, 3)
	m.sends = wrong
	m.get(0)
	m.sends = right
	m.nodes[0].Close()
	if err := os.WriteFile(m.nodes[0].cfg.File, []byte("[{"), 0o600); err != nil {
		t.Fatal(err)
	}
	m.restart(0)
	m.nodes[1].Close()
	m.nodes[2].Close()
	for range 3 {
		if got := m.get(0); got != right {
			t.Errorf("got %q", got)
		}
	}
	m.wantCopies(3)
}

// FuzzQuestion checks that every question gets an error, or an answer that fits into a message and
// names no blob.
func FuzzQuestion(f *testing.F) {
	m := newMesh(f, 1)
	m.get(0)
	f.Add([]byte(`{"choose":"` + keyOf(version) + `","ticket":5}`))
	f.Add([]byte(`{"report":"` + keyOf(version) + `"}`))
	f.Add([]byte(`{"agreed":"` + keyOf(version) + `","results":[{"read":5,"content":"` + keyOf(version) + `"}]}`))
	f.Add([]byte(`{"choose":"x","report":"y"}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var out bytes.Buffer
		stream := struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(raw), &out}
		if m.nodes[0].serve(t.Context(), m.nodes[0].cfg.Host.ID(), stream) != nil {
			return
		}
		if !json.Valid(out.Bytes()) || out.Len() > maxMessage || strings.Contains(out.String(), "sha512:") {
			t.Fatalf("%q: %s", raw, &out)
		}
	})
}
