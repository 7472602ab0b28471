//go:build linux

package bench

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/member"
	"github.com/meshd-project/meshd/e2e/table"
	"github.com/meshd-project/meshd/exchange/control"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
)

// stamped generates a blob of any size from little memory: the same random block again and again,
// each time with its number at the start. It implements io.ReadSeeker.
type stamped struct {
	block []byte
	size  int64
	off   int64
}

func newStamped(size int64) *stamped {
	s := &stamped{block: make([]byte, harness.MiB), size: size}
	_, _ = rand.Read(s.block)
	return s
}

func (s *stamped) Read(p []byte) (int, error) {
	if s.off >= s.size {
		return 0, io.EOF
	}
	at := s.off % harness.MiB
	p = p[:min(int64(len(p)), harness.MiB-at, s.size-s.off)]
	copy(p, s.block[at:])
	var stamp [8]byte
	binary.BigEndian.PutUint64(stamp[:], uint64(s.off/harness.MiB))
	if at < 8 {
		copy(p, stamp[at:])
	}
	s.off += int64(len(p))
	return len(p), nil
}

func (s *stamped) Seek(off int64, whence int) (int64, error) {
	switch whence {
	case io.SeekCurrent:
		off += s.off
	case io.SeekEnd:
		off += s.size
	}
	s.off = off
	return off, nil
}

// serveStamped serves a generated blob from this process, as a registry does, and returns the
// blob's path.
func serveStamped(b *testing.B, addr string, s *stamped) (path string) {
	b.Helper()
	return serveAllStamped(b, addr, []*stamped{s})[0]
}

// serveAllStamped is serveStamped for several blobs.
func serveAllStamped(b testing.TB, addr string, blobs []*stamped) (paths []string) {
	b.Helper()
	for _, s := range blobs {
		h := sha256.New()
		_, err := io.Copy(h, s)
		harness.Must(b, err)
		paths = append(paths, "/v2/library/big/blobs/"+digest.NewDigest(digest.SHA256, h).String())
	}
	l, err := net.Listen("tcp", addr)
	harness.Must(b, err)
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		i := slices.Index(paths, r.URL.Path)
		if i < 0 {
			http.NotFound(w, r)
			return
		}
		own := *blobs[i]
		http.ServeContent(w, r, "", time.Time{}, &own)
	})}
	go func() { _ = srv.Serve(l) }()
	b.Cleanup(func() { _ = srv.Close() })
	return paths
}

// BenchmarkPeer1GiB pulls 1 GiB through a node that gets the blob from a peer, and compares the
// processor time of both nodes with that of a minimal pull (see bare_test.go). The node is new in
// each round.
func BenchmarkPeer1GiB(b *testing.B) { peerGiB(b, encrypted, "encrypted", table.Goal{AtMost: 2.5}) }

// BenchmarkPeer1GiBPlaintext is BenchmarkPeer1GiB without encryption between the nodes.
func BenchmarkPeer1GiBPlaintext(b *testing.B) {
	peerGiB(b, plaintext, "plaintext", table.Goal{}, "--data-plaintext")
}

func peerGiB(b *testing.B, mode bareMode, kind string, goal table.Goal, extra ...string) {
	harness.NeedPrograms(b, "curl")
	n := harness.NewNetwork(b)
	path := serveStamped(b, n.Host(200)+":5000", newStamped(gib))
	m := &harness.Mesh{Net: n, Origin: "http://" + n.Host(200) + ":5000", Dir: b.TempDir(), Flags: extra}
	m.Start(b, harness.NodeIn("bench"), harness.NodeIn("bench"))
	holder, asker := m.Nodes[0], m.Nodes[1]
	curl(b, "http://"+holder.Mirror()+path)
	hand := startBare(b, mode)
	var seconds, cpu, least, peak []float64
	for b.Loop() {
		useMemory(b, m.Dir)
		before := selfSeconds(b)
		curl(b, hand.front)
		least = append(least, (selfSeconds(b)-before)/(gib/1e9))

		useMemory(b, m.Dir)
		before = cpuSeconds(b, holder.Process) + cpuSeconds(b, asker.Process)
		took := curl(b, "http://"+asker.Mirror()+path)
		spent := (cpuSeconds(b, holder.Process) + cpuSeconds(b, asker.Process) - before) / (gib / 1e9)
		if in := asker.Status(b).BytesIn; in.Origin > 0 {
			b.Logf("round ignored, the node read from the registry: %+v", in) // because the machine stood still for seconds
		} else {
			seconds, cpu, peak = append(seconds, took), append(cpu, spent), append(peak, memory(b, asker.Process, "VmHWM"))
		}
		asker.Kill()
		harness.Must(b, os.RemoveAll(asker.Dir))
		asker.Start(b)
		m.WaitJoined(b)
	}
	if len(seconds) == 0 {
		b.Fatal("every round read the registry: pulls from a peer were not measured")
	}
	b.Logf("meshd %.2f s/GB, bare pull %.2f s/GB", cpu, least)
	b.ReportMetric(gib/1e6/median(seconds), "MB/s")
	b.ReportMetric(median(cpu), "cpu-s/GB")
	b.ReportMetric(median(least), "bare-cpu-s/GB")
	b.ReportMetric(median(peak), "peak-MiB")
	what := "pull from a peer with hash, disk and client, " + kind + ", CPU of both nodes"
	table.Add(table.Row{What: what, Unit: "s/GB", Ours: table.Median(cpu), Goal: goal})
	table.Add(table.Row{
		What: what + ", beside the least", Unit: "s/GB", Ours: table.Median(cpu),
		Reference: table.Median(least), ReferenceName: "the same by hand",
	})
}

// BenchmarkCold4GiB measures the peak memory of a node that pulls 4 GiB.
func BenchmarkCold4GiB(b *testing.B) {
	harness.NeedPrograms(b, "curl")
	n := harness.NewNetwork(b)
	path := serveStamped(b, n.Host(200)+":5000", newStamped(4*gib))
	var peak []float64
	host := 1
	for b.Loop() {
		m := &harness.Mesh{Net: n, Origin: "http://" + n.Host(200) + ":5000", Dir: b.TempDir(), Standalone: true}
		node := &harness.Node{Mesh: m, Host: n.Host(host), Zone: "bench", Dir: filepath.Join(m.Dir, "node")}
		host++
		node.Start(b)
		curl(b, "http://"+node.Mirror()+path)
		peak = append(peak, memory(b, node.Process, "VmHWM"))
		node.Kill()
		harness.Must(b, os.RemoveAll(node.Dir))
	}
	b.ReportMetric(median(peak), "peak-MiB")
	table.Add(table.Row{What: "node that pulls 4 GiB, peak RSS", Unit: "MiB", Ours: table.Median(peak), Goal: table.Goal{AtMost: 150}})
}

// crowdPeer is a simulated node that fetches pieces from a real one. Like any peer, it has a
// control stream to that node and a connection to its data port.
type crowdPeer struct {
	close func()
	ask   *http.Client
	data  string // URL of the data port
}

func newCrowdPeer(ctx context.Context, psk pnet.PSK, to peer.AddrInfo, dataHost string) (_ *crowdPeer, err error) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return nil, err
	}
	h, err := member.NewHost(key, psk)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = h.Close()
		}
	}()
	if err := h.Connect(ctx, to); err != nil {
		return nil, err
	}
	st, err := h.NewStream(ctx, to.ID, control.Protocol)
	if err != nil {
		return nil, err
	}
	card, err := wire.AppendCard(nil, wire.Card{Zone: "bench"})
	if err != nil {
		return nil, err
	}
	if _, err := st.Write(card); err != nil {
		return nil, err
	}
	frame, err := wire.ReadFrame(bufio.NewReader(st), nil)
	if err != nil {
		return nil, err
	}
	theirs, err := wire.DecodeCard(frame)
	if err != nil {
		return nil, err
	}
	t, err := member.DataTransport(key, to.ID)
	if err != nil {
		return nil, err
	}
	return &crowdPeer{
		close: func() { t.CloseIdleConnections(); _ = h.Close() },
		ask:   &http.Client{Transport: t}, data: "https://" + net.JoinHostPort(dataHost, strconv.Itoa(int(theirs.DataPort))),
	}, nil
}

// fetch requests piece i of a blob until the node sends it. If the node says that it is busy,
// fetch waits as long as the node asks for, as a real peer does.
func (p *crowdPeer) fetch(ctx context.Context, d digest.Digest, i swarm.PieceIndex) error {
	for {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.data+wire.PiecePath(d, i), nil)
		if err != nil {
			return err
		}
		resp, err := p.ask.Do(req)
		if err != nil {
			return err
		}
		n, err := io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		switch {
		case err == nil && resp.StatusCode == http.StatusOK && n == resp.ContentLength:
			return nil
		case err != nil || resp.StatusCode != http.StatusServiceUnavailable:
			return fmt.Errorf("piece %d: %s: %w", i, resp.Status, err)
		}
		wait, _ := wire.ParseBusy(resp.Header)
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// BenchmarkSeedOf500 measures the peak memory of a seed from which 500 connected peers fetch
// pieces at the same time.
func BenchmarkSeedOf500(b *testing.B) {
	harness.NeedPrograms(b, "curl")
	const peers, pieces = 500, 4
	n := harness.NewNetwork(b)
	path := serveStamped(b, n.Host(200)+":5000", newStamped(256*harness.MiB))
	d := digest.Digest(path[strings.LastIndexByte(path, '/')+1:])
	m := &harness.Mesh{Net: n, Origin: "http://" + n.Host(200) + ":5000", Dir: b.TempDir()}
	m.Start(b, harness.SeedIn("bench"), harness.NodeIn("bench")) // a single node would get no mesh key
	seed := m.Nodes[0]
	curl(b, "http://"+seed.Mirror()+path)
	f, err := os.Open(filepath.Join(m.Dir, "mesh.key"))
	harness.Must(b, err)
	psk, err := pnet.DecodeV1PSK(f)
	harness.Must(b, err)
	harness.Must(b, f.Close())
	addr, err := os.ReadFile(filepath.Join(seed.Dir, "peer.addr"))
	harness.Must(b, err)
	to, err := peer.AddrInfoFromString(strings.TrimSpace(string(addr)))
	harness.Must(b, err)
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	crowd := make([]*crowdPeer, peers)
	defer func() {
		var wg sync.WaitGroup
		for _, p := range crowd {
			if p != nil {
				wg.Go(p.close)
			}
		}
		wg.Wait()
	}()
	var connect errgroup.Group
	connect.SetLimit(16)
	for i := range crowd {
		connect.Go(func() (err error) {
			if crowd[i], err = newCrowdPeer(ctx, psk, *to, seed.Host); err != nil {
				return err
			}
			return crowd[i].fetch(ctx, d, 0) // connects to the data port, which limits handshakes at a time
		})
	}
	harness.Must(b, connect.Wait())
	var seconds []float64
	for b.Loop() {
		began := time.Now()
		var g errgroup.Group
		for i, p := range crowd {
			g.Go(func() error {
				var errs []error
				for j := range pieces {
					errs = append(errs, p.fetch(ctx, d, swarm.PieceIndex((i*pieces+j)%512)))
				}
				return errors.Join(errs...)
			})
		}
		harness.Must(b, g.Wait())
		seconds = append(seconds, time.Since(began).Seconds())
	}
	if got := seed.Descriptors(b); got < 2*peers {
		b.Fatalf("%d descriptors: not all of %d peers have their two connections", got, peers)
	}
	peak := memory(b, seed.Process, "VmHWM")
	b.ReportMetric(peak, "peak-MiB")
	b.ReportMetric(peers*pieces*0.524288/median(seconds), "MB/s")
	table.Add(table.Row{What: "seed that serves 500 connected peers, peak RSS", Unit: "MiB", Ours: peak, Goal: table.Goal{AtMost: 300}})
}
