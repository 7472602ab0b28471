package gossip

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"
)

func TestGossipGoesOnWhenConnectionsAreReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, quit := mesh(t, Config{Zone: "a"}, Config{Zone: "a"})
		defer quit()
		a, b := nodes[0], nodes[1]
		b.connect(t, a)
		for round := range pubsub.MaxBackoffAttempts + 2 {
			time.Sleep(10 * time.Second)
			// For a it looks as if its stream had been on an old connection, and b's on a new one.
			conn := a.host.Network().ConnsToPeer(b.host.ID())[0]
			for _, s := range conn.GetStreams() {
				if strings.HasPrefix(string(s.Protocol()), "/meshsub/") && s.Stat().Direction == network.DirOutbound {
					_ = s.Reset()
				}
			}
			a.disconnected(a.host.Network(), conn)
			time.Sleep(time.Minute) // b sends its presence
			d := testDigest(strconv.Itoa(round))
			a.Announce(d, true)
			time.Sleep(10 * time.Second)
			if len(b.Holders(d)) != 1 {
				t.Fatalf("b hears no announcement after %d replacements", round+1)
			}
		}
	})
}
