package exchange

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/pace"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// pauses is a body that sends some bytes after each wait.
type pauses struct {
	wait  time.Duration
	bytes int
}

func (p pauses) Read([]byte) (int, error) {
	time.Sleep(p.wait)
	return p.bytes, nil
}

// The bytes of a piece are reported four times a second while they come, and never for a fast
// piece.
func TestProgressIsReported(t *testing.T) {
	for _, c := range []struct {
		name string
		body pauses
		want []int64
	}{
		{"fast", pauses{10 * time.Millisecond, 100}, nil},
		{"slow", pauses{100 * time.Millisecond, 100}, []int64{350, 650}},
		{"slower than the reports", pauses{time.Second, 300}, []int64{350, 650, 950}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var reported []int64
				p := progress{Reader: c.body, report: func(got int64, _ bool) { reported = append(reported, got) }}
				for p.begin(50); p.got < 800; {
					_, _ = p.Read(nil)
				}
				if !slices.Equal(reported, c.want) {
					t.Errorf("reported %v, want %v", reported, c.want)
				}
			})
		})
	}
}

// slowConn is a connection that sends 16 KiB/s once the handshake is over.
type slowConn struct {
	net.Conn
	free *int
}

func (c slowConn) Write(p []byte) (n int, err error) {
	for len(p) > 0 && err == nil {
		k := min(len(p), 1<<10)
		if *c.free -= k; *c.free < 0 {
			time.Sleep(62 * time.Millisecond)
		}
		k, err = c.Conn.Write(p[:k])
		n, p = n+k, p[k:]
	}
	return n, err
}

// If the only peer that has a blob is very slow, nearly all of the blob comes from the origin,
// each byte once.
func TestSlowPeerIsReplacedByOrigin(t *testing.T) {
	data, d := content(8<<20, 77)
	o := newOrigin(data)
	a := startNode(t, nodeConfig{zone: "a", origin: o, listen: func(l net.Listener) net.Listener {
		return &wrappingListener{l, func(c net.Conn) net.Conn {
			free := 8 << 10
			return slowConn{c, &free}
		}}
	}})
	b := startNode(t, nodeConfig{zone: "a", origin: o, edit: func(c *Config) { c.Swarm.SlowTime = 400 * time.Millisecond }})
	mesh(t, a, b)
	a.mustPull(want(d, -1), data)
	testkit.Eventually(t, "the complete blob on disk", func() bool { _, ok := a.Stat(testRepository, d); return ok })
	before := o.sent.Load()
	b.mustPull(want(d, int64(len(data))), data)
	st := b.Status()
	again := o.sent.Load() - before
	t.Logf("%d bytes from the origin, %+v, %d unused; in quarantine: %v", again, st.BytesIn, st.DuplicateBytes, st.Quarantined)
	if again > int64(len(data)) || again < int64(len(data))-1<<20 {
		t.Errorf("the origin sent %d of %d bytes to the second node", again, len(data))
	}
	if st.DuplicateBytes > 256<<10 {
		t.Errorf("%d bytes were not used", st.DuplicateBytes)
	}
	if len(st.Quarantined) != 1 || !strings.Contains(st.Quarantined[0].Why, "slower than other peers") {
		t.Errorf("in quarantine: %v", st.Quarantined)
	}
	testkit.Eventually(t, "the speed of the slow peer", func() bool {
		speed := b.PeerSpeeds()[a.host.ID()]
		return speed > 0 && speed < 512<<10
	})
}

// A seed reads from a registry that needs eight seconds for a piece. Its peers learn that from the
// bytes that come, and wait for it: one of them loses a race, and the pull takes hardly longer than
// the link needs.
func TestSlowLinkCarriesBlobOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(3<<20, 78)
		o := newOrigin(data)
		o.slow, o.link = 500*time.Millisecond, make(chan struct{}, 1)
		hosts, ports := simulated(t, 3)
		var all []*node
		for i, h := range hosts {
			all = append(all, startNode(t, nodeConfig{zone: "a", seed: i == 0, origin: o, host: h, port: ports.Listen(fmt.Sprint("node", i))}))
		}
		mesh(t, all...)
		began := time.Now()
		pullAll(all[1:], want(d, int64(len(data))), data)
		if took := time.Since(began); took > 58*time.Second || o.sent.Load() > int64(len(data))+swarm.MinPieceSize {
			t.Errorf("it took %v, the link needs 48 s and 8 for a piece; the registry sent %s copies", took, copies(o, data))
		}
	})
}

// A node's own download limit makes each piece take a minute. That is not the peer's fault: the
// node gets everything from it, and nothing twice.
func TestOwnLimitIsNotBlamedOnPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		data, d := content(4<<20, 79)
		o := newOrigin(data)
		hosts, ports := simulated(t, 2)
		a := startNode(t, nodeConfig{zone: "a", origin: o, host: hosts[0], port: ports.Listen("a")})
		b := startNode(t, nodeConfig{zone: "a", origin: o, host: hosts[1], port: ports.Listen("b"), edit: func(c *Config) {
			c.Limits = pace.NewLimits(70e3, 0, 0, 0)
		}})
		mesh(t, a, b)
		a.mustPull(want(d, -1), data)
		b.mustPull(want(d, int64(len(data))), data)
		if st := b.Status(); o.sent.Load() != int64(len(data)) || st.DuplicateBytes > 0 || len(st.Quarantined) > 0 {
			t.Errorf("the registry sent %s copies, %d bytes were not used; in quarantine: %v", copies(o, data), st.DuplicateBytes, st.Quarantined)
		}
	})
}
