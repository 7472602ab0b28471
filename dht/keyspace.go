package dht

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/meshsize"
)

const (
	requestTimeout = 5 * time.Second // for the dial to a node and its response
	// regionSize is the most nodes that a region has. A search asks at least as many of the nodes that
	// are closest to its key, so any node of the key's region may keep the record.
	regionSize = smallBucket
)

// keySpace has the nodes of a large mesh that this node has heard of in one round. It is safe for
// concurrent use.
type keySpace struct {
	self   server
	inZone func(peer.ID) bool

	mu     sync.Mutex // guards the fields below
	nodes  []contact  // sorted by position, without this node and the failed ones
	failed map[peer.ID]contact
}

// contact is a node with its addresses. They are not in the peerstore, because few nodes are dialed.
type contact struct {
	server
	addrs []ma.Multiaddr
}

func newKeySpace(self peer.ID, inZone func(peer.ID) bool) *keySpace {
	return &keySpace{self: serverOf(self), inZone: inZone, failed: make(map[peer.ID]contact)}
}

// search returns the index of the first node at or after a position.
func search(nodes []contact, at position) (i int, found bool) {
	return slices.BinarySearchFunc(nodes, at, func(c contact, at position) int { return cmp.Compare(c.at, at) })
}

// add adds new nodes, and updates the addresses of known ones.
func (s *keySpace) add(nodes ...contact) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range nodes {
		if i, known := search(s.nodes, c.at); known && len(c.addrs) > 0 {
			s.nodes[i] = c
		} else if !known && c.id != s.self.id && s.failed[c.id].id == "" && len(s.nodes) < maxProviders {
			s.nodes = slices.Insert(s.nodes, i, c)
		}
	}
}

// drop removes a node that has not responded, for the rest of the round.
func (s *keySpace) drop(c contact) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed[c.id] = c
	if i, known := search(s.nodes, c.at); known {
		s.nodes = slices.Delete(s.nodes, i, i+1)
	}
}

// dropped returns the nodes that have not responded, in no order.
func (s *keySpace) dropped() []contact {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.failed))
}

// around returns the largest region around a position that has at most regionSize known nodes, and
// the candidates to keep its records, the best first.
//
// Each provider orders the nodes of a region differently, which spreads the load of popular keys.
// One server is in our zone if possible, in case the zone is cut off. If the region has too few
// nodes, the closest ones outside it follow.
func (s *keySpace) around(at position) (region, []contact) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, inside, outside := region{at: at}, s.nodes, []contact(nil)
	for ; len(inside) > regionSize; r.bits++ {
		bit := position(1) << (63 - r.bits)
		i, _ := search(inside, at&^(bit-1)|bit)
		if inside, outside = inside[:i], inside[i:]; at&bit != 0 {
			inside, outside = outside, inside
		}
	}
	// The low halves of positions are independent of the region.
	servers := sortedBy(inside, func(c contact) position { return (c.at ^ s.self.at) << 32 })
	if i := slices.IndexFunc(servers, func(c contact) bool { return s.inZone(c.id) }); i >= minCopies {
		servers[minCopies-1], servers[i] = servers[i], servers[minCopies-1]
	}
	if len(servers) < minCopies {
		servers = append(servers, sortedBy(outside, func(c contact) position { return c.at ^ at })...)
	}
	return r, servers[:min(len(servers), regionSize)]
}

func sortedBy(nodes []contact, key func(contact) position) []contact {
	return slices.SortedFunc(slices.Values(nodes), func(a, b contact) int { return cmp.Compare(key(a), key(b)) })
}

// closerThan returns how many known nodes are closer to a position than a server is.
func (s *keySpace) closerThan(k server, at position) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.nodes {
		if c.at^at < k.at^at {
			n++
		}
	}
	return n
}

// findServers returns the region of a record, and servers for it that have just responded. It
// chooses servers among the nodes known so far, asks them for closer nodes, and repeats that until
// the choice stays the same. Unlike a search of kad-dht, it dials hardly any node that gets no
// records.
func (d *DHT) findServers(ctx context.Context, s *keySpace, r record) (region, []contact) {
	const maxRequests = 256
	asked := make(map[peer.ID]bool)
	isAsked := func(c contact) bool { return asked[c.id] }
	for atOnce := 1; ; {
		found, candidates := s.around(r.at)
		servers := candidates[:min(len(candidates), minCopies)]
		if !slices.ContainsFunc(servers, func(c contact) bool { return !isAsked(c) }) {
			return found, servers
		}
		if len(asked) >= maxRequests || ctx.Err() != nil {
			return found, nil
		}
		candidates = slices.DeleteFunc(candidates, isAsked)
		var requests errgroup.Group
		for _, c := range candidates[:min(len(candidates), atOnce)] {
			asked[c.id] = true
			requests.Go(func() error {
				closer, err := d.askForCloser(ctx, c, r.key(d.cfg.Zone))
				if s.add(closer...); err != nil {
					s.drop(c)
				}
				return err
			})
		}
		if requests.Wait() != nil {
			atOnce = regionSize // more may be dead, and each would take requestTimeout
		}
	}
}

// askForCloser asks one node which nodes it knows around a key.
func (d *DHT) askForCloser(ctx context.Context, c contact, key []byte) (closer []contact, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := d.host.Connect(ctx, peer.AddrInfo{ID: c.id, Addrs: c.addrs}); err != nil {
		return nil, err
	}
	k, _ := d.table.current()
	response, err := k.MessageSender().SendRequest(ctx, c.id, pb.NewMessage(pb.Message_FIND_NODE, key, 0))
	named := response.GetCloserPeers()
	for _, p := range pb.PBPeersToPeerInfos(named[:min(len(named), 2*meshsize.Default().LargeBucket)]) {
		closer = append(closer, contact{serverOf(p.ID), d.usableAddrs(p.Addrs)})
	}
	return closer, err
}
