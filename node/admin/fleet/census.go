package fleet

import (
	"cmp"
	"context"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/internal/meshsize"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// listProtocol is the libp2p protocol by which a node lists the members of its zone.
const listProtocol protocol.ID = "/meshd/members/" + meshproto.Version

const (
	censusTimeout = 2 * patience
	countTimeout  = 2 * time.Second
	// listersAtOnce is how many members of a zone are asked at once. One is not enough, because it
	// may be new and know only a part of its zone.
	listersAtOnce = 2
	maxListers    = 16 // the most members of a zone that are asked
	maxLists      = 32 // the most lists that a node sends at once
	// zoneRelays is how many relays a zone has, if it has enough members. All nodes hear of all
	// relays. So if a node knows fewer members of a zone than this, it knows them all. That does
	// not hold in a large mesh, where a node may not have heard of the relays yet.
	zoneRelays = 4
)

// Census finds all members of the mesh. In a large mesh a node knows only a few members of each
// other zone, so it asks those for the rest. It does not cache their lists. The methods may be
// called from any goroutine.
type Census struct {
	Host   host.Host
	Zone   string
	Sizes  meshsize.Sizes           // the zero value means the defaults
	Hosts  func() []topology.Member // the known members, and those that are gone
	Admits func(peer.ID) bool
	// AddrFilter returns those addresses of a member that this node may dial.
	AddrFilter func([]multiaddr.Multiaddr) []multiaddr.Multiaddr
}

// Serve lists the members of this node's zone for other members, until stop is called.
func (c *Census) Serve() (stop func()) {
	return ask.Serve(c.Host, listProtocol, maxLists, patience, func(_ context.Context, _ peer.ID, s io.ReadWriter) error {
		return writeList(s, slices.DeleteFunc(c.Hosts(), func(m topology.Member) bool { return m.Gone || m.Zone != c.Zone }))
	})
}

// Take returns all other members, ordered by id. It also returns the zones that may have further
// members, because none of their nodes has sent a list.
func (c *Census) Take(ctx context.Context) (members []topology.Member, incomplete []string) {
	ctx, cancel := context.WithTimeout(ctx, censusTimeout)
	defer cancel()
	byID, byZone := make(map[peer.ID]topology.Member), make(map[string][]topology.Member)
	count := 0
	for _, m := range c.Hosts() {
		if byID[m.ID] = m; !m.Gone {
			byZone[m.Zone] = append(byZone[m.Zone], m)
			count++
		}
	}
	var (
		asking errgroup.Group
		mu     sync.Mutex // guards byID and incomplete
	)
	asking.SetLimit(atOnce / listersAtOnce)
	for zone, known := range byZone {
		if count < c.Sizes.OrDefault().Small && len(known) < zoneRelays {
			continue
		}
		asking.Go(func() error {
			listed, ok := c.listZone(ctx, known)
			mu.Lock()
			defer mu.Unlock()
			if fits := c.merge(byID, listed); !fits || !ok && zone != c.Zone {
				incomplete = append(incomplete, zone)
			}
			return nil
		})
	}
	_ = asking.Wait() // none returns an error
	maps.DeleteFunc(byID, func(_ peer.ID, m topology.Member) bool { return m.Gone })
	slices.Sort(incomplete)
	return slices.SortedFunc(maps.Values(byID), func(a, b topology.Member) int { return cmp.Compare(a.ID, b.ID) }), incomplete
}

// Count returns the size of the mesh, this node included, or 0 if it cannot count the hosts
// quickly. In a large mesh it returns 0 without trying, because each count would transfer long
// lists.
func (c *Census) Count(ctx context.Context) int {
	known := slices.DeleteFunc(c.Hosts(), func(m topology.Member) bool { return m.Gone })
	if len(known) >= c.Sizes.OrDefault().Large {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	members, incomplete := c.Take(ctx)
	if len(incomplete) > 0 {
		return 0
	}
	return len(members) + 1
}

// merge adds listed members to the known hosts, and reports whether there was room for all. This
// node's own knowledge takes precedence: a host that it knows to be gone is added only if the list
// has seen it clearly later.
func (c *Census) merge(byID map[peer.ID]topology.Member, listed []topology.Member) bool {
	for _, m := range listed {
		own, known := byID[m.ID]
		switch {
		case m.ID == c.Host.ID() || !c.Admits(m.ID):
		case known && (!own.Gone || m.LastSeen.Sub(own.LastSeen) <= timeSlack):
		case len(byID) >= maxMembers:
			return false
		default:
			byID[m.ID] = m
		}
	}
	return true
}

// listZone asks the known members of a zone for their lists, a few at a time, until one has answered.
func (c *Census) listZone(ctx context.Context, known []topology.Member) (listed []topology.Member, ok bool) {
	for some := range slices.Chunk(listers(known), listersAtOnce) {
		lists, errs := make([][]topology.Member, len(some)), make([]error, len(some))
		var asking sync.WaitGroup
		for i, m := range some {
			asking.Go(func() {
				errs[i] = talkTo(ctx, c.Host, m, listProtocol, func(s io.ReadWriter) (err error) {
					lists[i], err = readList(s, m.Zone, c.AddrFilter)
					return err
				})
			})
		}
		if asking.Wait(); slices.Contains(errs, nil) {
			return slices.Concat(lists...), true
		}
	}
	return nil, false
}

// listers returns the members to ask for a list, the most promising first. Seeds and relays hear
// of a new member soonest.
func listers(known []topology.Member) []topology.Member {
	rank := make(map[peer.ID]int)
	for _, m := range known {
		switch {
		case isSuspect(m):
			rank[m.ID] = 3
		case !m.Connected:
			rank[m.ID] = 2
		case !m.Seed && !m.Relay:
			rank[m.ID] = 1
		}
	}
	rand.Shuffle(len(known), func(i, j int) { known[i], known[j] = known[j], known[i] })
	slices.SortFunc(known, func(a, b topology.Member) int { return cmp.Compare(rank[a.ID], rank[b.ID]) })
	return known[:min(len(known), maxListers)]
}
