//go:build linux

package bench

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	kad "github.com/libp2p/go-libp2p-kad-dht/pb"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/pnet"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/member"
	"github.com/meshd-project/meshd/e2e/table"
	"github.com/meshd-project/meshd/exchange/control"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/meshproto"
)

// BenchmarkManyPeers connects 2,000 peers to one seed. Each joins the zone's gossip, asks the DHT and
// joins a swarm, and keeps these streams open. The peers send no presence and fetch no pieces.
func BenchmarkManyPeers(b *testing.B) {
	const peers = 2000
	m := harness.NewMesh(b, harness.SeedIn("bench"), harness.NodeIn("bench"))
	seed := m.Nodes[0]
	text, err := os.ReadFile(filepath.Join(m.Dir, "mesh.key"))
	harness.Must(b, err)
	psk, err := pnet.DecodeV1PSK(bytes.NewReader(text))
	harness.Must(b, err)
	text, err = os.ReadFile(filepath.Join(seed.Dir, "peer.addr"))
	harness.Must(b, err)
	to, err := peer.AddrInfoFromString(strings.Fields(string(text))[0])
	harness.Must(b, err)

	hosts := make([]host.Host, peers)
	for i := range hosts {
		key, _, err := crypto.GenerateEd25519Key(rand.Reader)
		harness.Must(b, err)
		hosts[i], err = member.NewHost(key, psk)
		harness.Must(b, err)
		b.Cleanup(func() { hosts[i].Close() })
	}
	var answered atomic.Int64
	var joins errgroup.Group
	joins.SetLimit(64)
	for _, h := range hosts {
		joins.Go(func() error {
			err := joinSeed(b.Context(), h, *to)
			if err == nil {
				answered.Add(1)
			}
			return err
		})
	}
	if err := joins.Wait(); err != nil {
		b.Log("first failure:", err)
	}
	report := func(what, unit string, value float64) {
		table.Add(table.Row{What: "seed with 2000 peers: " + what, Unit: unit, Ours: value})
	}
	count := func(when string) {
		var conns, streams int
		for _, h := range hosts {
			for _, c := range h.Network().ConnsToPeer(to.ID) {
				conns, streams = conns+1, streams+len(c.GetStreams())
			}
		}
		report("connected "+when, "peers", float64(conns))
		report("open "+when, "streams", float64(streams))
	}
	report("answered", "peers", float64(answered.Load()))
	report("CPU until then", "s", cpuSeconds(b, seed.Process))
	count("then")
	time.Sleep(80 * time.Second) // new connections are spared for a minute
	count("80 s later")
	report("peak memory", "MiB", memory(b, seed.Process, "VmHWM"))
}

// joinSeed returns nil once the seed has answered by gossip, DHT and control.
func joinSeed(life context.Context, h host.Host, seed peer.AddrInfo) error {
	ctx, cancel := context.WithTimeout(life, 10*time.Second)
	defer cancel()
	answer, answered := context.WithCancel(ctx)
	defer answered()
	h.SetStreamHandler(control.Protocol, func(s network.Stream) {
		defer s.Close()
		answered()
		_, _ = io.Copy(io.Discard, s)
	})
	events, err := subscribe(life, h)
	if err != nil {
		return err
	}
	if err := h.Connect(ctx, seed); err != nil {
		return err
	}
	if _, err := events.NextPeerEvent(ctx); err != nil {
		return err
	}
	if err := findNode(ctx, h, seed.ID); err != nil {
		return err
	}
	if err := sendJoin(ctx, h, seed.ID); err != nil {
		return err
	}
	<-answer.Done()
	return ctx.Err()
}

func subscribe(ctx context.Context, h host.Host) (*pubsub.TopicEventHandler, error) {
	ps, err := pubsub.NewGossipSub(ctx, h, pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign), pubsub.WithNoAuthor())
	if err != nil {
		return nil, err
	}
	topic, err := ps.Join("/meshd/" + meshproto.Version + "/zone/bench")
	if err != nil {
		return nil, err
	}
	if _, err := topic.Relay(); err != nil {
		return nil, err
	}
	return topic.EventHandler()
}

func findNode(ctx context.Context, h host.Host, seed peer.ID) error {
	s, err := h.NewStream(ctx, seed, "/meshd/kad/"+meshproto.Version)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if _, err := protodelim.MarshalTo(s, kad.NewMessage(kad.Message_FIND_NODE, []byte(h.ID()), 0)); err != nil {
		return err
	}
	return protodelim.UnmarshalFrom(bufio.NewReader(s), new(kad.Message))
}

func sendJoin(ctx context.Context, h host.Host, seed peer.ID) error {
	frames, err := wire.AppendCard(nil, wire.Card{Zone: "bench", DataPort: 1})
	if err != nil {
		return err
	}
	if frames, err = wire.AppendMessage(frames, swarm.Join{Digest: digest.FromString("layer"), Want: true}); err != nil {
		return err
	}
	s, err := h.NewStream(ctx, seed, control.Protocol)
	if err != nil {
		return err
	}
	_, err = s.Write(frames)
	return err
}
