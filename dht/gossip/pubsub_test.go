package gossip

import (
	"encoding/binary"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"google.golang.org/protobuf/proto"

	"github.com/meshd-project/meshd/dht/hosttest"
)

// neighbour writes frames of pubsub to a node.
type neighbour struct{ stream network.Stream }

func newNeighbour(t *testing.T, from, to host.Host) neighbour {
	t.Helper()
	if err := from.Connect(t.Context(), *host.InfoFromHost(to)); err != nil {
		t.Fatal(err)
	}
	stream, err := from.NewStream(t.Context(), to.ID(), pubsub.GossipSubID_v12)
	if err != nil {
		t.Fatal(err)
	}
	return neighbour{stream}
}

// send sends messages for zone a in one frame.
func (n neighbour) send(t *testing.T, messages ...[]byte) {
	t.Helper()
	var rpc pb.RPC
	for _, data := range messages {
		rpc.Publish = append(rpc.Publish, &pb.Message{Data: data, Topic: new(zoneTopicPrefix + "a")})
	}
	frame, err := proto.Marshal(&rpc)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.stream.Write(append(binary.AppendUvarint(nil, uint64(len(frame))), frame...)); err != nil {
		t.Fatal(err)
	}
}

// pausedNode returns a node of zone a that does not get to read its messages, and n neighbours.
// Call it within a synctest bubble.
func pausedNode(t *testing.T, n int) (*Gossip, []neighbour) {
	t.Helper()
	hosts, closeNetwork := hosttest.New(t, 1+n, 100, 5*time.Millisecond)
	g, err := New(hosts[0], Config{Zone: "a"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		g.Close()
		for _, h := range hosts {
			h.Close()
		}
		closeNetwork()
		time.Sleep(5 * time.Minute) // virtual time, for pubsub's last timers to end
	})
	var neighbours []neighbour
	for _, h := range hosts[1:] {
		neighbours = append(neighbours, newNeighbour(t, h, hosts[0]))
	}
	return g, neighbours
}

// haves returns n different announcements of one member.
func haves(member, n int) (messages [][]byte) {
	for seq := range uint64(n) {
		h := have{ID: testID(member), Seq: seq, Zone: "a", Items: []item{{Digest: testDigest("layer")}}}
		messages = append(messages, h.encode())
	}
	return messages
}

// reports returns n different reports about one member.
func reports(member, n int) (messages [][]byte) {
	for seq := range uint64(n) {
		messages = append(messages, presence{Member: Member{ID: testID(member), Zone: "a"}}.asReport(seq).encode())
	}
	return messages
}

// wantMessages waits for the network, and compares the node's counts of messages.
func wantMessages(t *testing.T, g *Gossip, want Stats) {
	t.Helper()
	time.Sleep(time.Second)
	got := g.Stats()
	got.BytesIn, got.BytesOut = 0, 0
	if got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
}

// After a pause, a node gets at once what all its neighbours have sent meanwhile.
func TestBurstsWithinTheLimitArriveWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, neighbours := pausedNode(t, maxMeshPeers)
		for i, n := range neighbours {
			n.send(t, haves(i, messageBurst)...)
		}
		wantMessages(t, g, Stats{Delivered: maxMeshPeers * messageBurst})
	})
}

func TestMessageAboveTheLimitStillComesFromAnotherNeighbour(t *testing.T) {
	const excess = 50
	for name, row := range map[string]struct {
		messages func(member, n int) [][]byte
		burst    int64
	}{
		"announcements": {haves, messageBurst},
		"reports":       {reports, reportBurst},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, neighbours := pausedNode(t, 2)
				all := row.messages(1, int(row.burst)+excess)
				neighbours[0].send(t, all...)
				wantMessages(t, g, Stats{Delivered: row.burst, Dropped: excess})
				for _, m := range all { // the copies must not use up this neighbour's limit
					neighbours[1].send(t, m)
				}
				wantMessages(t, g, Stats{Delivered: row.burst + excess, Duplicates: row.burst, Dropped: excess})
			})
		})
	}
}

func TestLimitBoundsTheMessagesOfANeighbour(t *testing.T) {
	const frames, perFrame, pause = 20, 300, 250 * time.Millisecond
	for name, row := range map[string]struct {
		messages    func(member, n int) [][]byte
		rate, burst int64
	}{
		"announcements": {haves, 100, 500},
		"reports":       {reports, 40, 200},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, neighbours := pausedNode(t, 1)
				start := time.Now()
				for i := range frames {
					neighbours[0].send(t, row.messages(i, perFrame)...)
					time.Sleep(pause)
				}
				s := g.Stats()
				least := row.burst + row.rate*int64((frames-2)*pause)/int64(time.Second)
				most := row.burst + row.rate*int64(time.Since(start))/int64(time.Second)
				if s.Delivered < least || s.Delivered > most {
					t.Errorf("%d messages were delivered, want %d to %d", s.Delivered, least, most)
				}
				if s.Delivered+s.Dropped != frames*perFrame {
					t.Errorf("counted %+v for %d messages", s, frames*perFrame)
				}
			})
		})
	}
}

func TestInvalidMessageDoesNotSpoilItsFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, neighbours := pausedNode(t, 1)
		valid := haves(1, 2)
		neighbours[0].send(t, valid[0], []byte("nonsense"), valid[1])
		wantMessages(t, g, Stats{Delivered: 2, Rejected: 1})
	})
}
