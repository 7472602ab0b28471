package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// dialCounter is a host whose dials to the peer "silent" hang. It counts the other dials.
type dialCounter struct {
	host.Host
	reached atomic.Int64
}

type noConnections struct{ network.Network }

func (noConnections) Connectedness(peer.ID) network.Connectedness { return network.NotConnected }
func (*dialCounter) Network() network.Network                     { return noConnections{} }

func (h *dialCounter) Connect(ctx context.Context, to peer.AddrInfo) error {
	if to.ID == "silent" {
		<-ctx.Done()
	} else if sleep.For(ctx, 100*time.Millisecond) {
		h.reached.Add(1)
	}
	return errors.New("no network")
}

func TestSilentMembersLeaveTimeForTheOthers(t *testing.T) {
	const all = 5000
	for _, row := range []struct {
		name     string
		silent   int
		zone     string
		failures int
	}{
		{"hundreds in all zones", 320, "", 0},
		{"a fifth of all zones", 1000, "", 0},
		{"a whole zone", 4000, "dark", 0},
		{"most, and their dials have failed", 4000, "", 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, members := new(dialCounter), make([]topology.Member, all)
			for i := range members {
				m := &members[i]
				if m.Zone = fmt.Sprint(i % 3); i < row.silent {
					m.ID, m.Zone, m.Failures = "silent", cmp.Or(row.zone, m.Zone), row.failures
				}
			}
			if Ask(t.Context(), h, members, Question{}, open); int(h.reached.Load()) != all-row.silent {
				t.Errorf("%s: asked %d of %d healthy members", row.name, h.reached.Load(), all-row.silent)
			}
		})
	}
}
