package dht

import (
	"cmp"
	"context"
	"errors"
	"math/bits"
	"slices"
	"sort"
	"time"

	kb "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/peer"
)

// exploreTimeout is how long one search for the nodes around a key may take.
const exploreTimeout = 20 * time.Second

// serverMap has the nodes around this node's keys, and the node itself. One search finds those of a
// whole region of the key space, so the number of searches depends on the size of the mesh, and not
// on the number of keys.
type serverMap struct {
	servers  []server // sorted by position
	explored []region
	met      []peer.ID // the nodes that were connected when the round began
}

// region is the positions that share their first bits bits with at.
type region struct {
	at   position
	bits int
}

func (r region) contains(at position) bool { return commonBits(r.at, at) >= r.bits }

// cut splits sorted records, whose first is in the region, into those inside it and the rest.
func (r region) cut(records []record) (inside, rest []record) {
	n := sort.Search(len(records), func(i int) bool { return !r.contains(records[i].at) })
	return records[:n], records[n:]
}

func commonBits(a, b position) int { return bits.LeadingZeros64(uint64(a ^ b)) }

func newServerMap(self peer.ID, connected []peer.ID) *serverMap {
	m := &serverMap{met: connected}
	m.add(self)
	return m
}

// add adds a server, unless it is known.
func (m *serverMap) add(id peer.ID) {
	at := positionOf([]byte(id))
	i, known := slices.BinarySearchFunc(m.servers, at, func(k server, at position) int { return cmp.Compare(k.at, at) })
	if !known {
		m.servers = slices.Insert(m.servers, i, server{at, id})
	}
}

// knows reports whether this node knew of another node in time for the round.
func (m *serverMap) knows(id peer.ID) bool {
	return slices.Contains(m.met, id) || slices.ContainsFunc(m.servers, func(k server) bool { return k.id == id })
}

// hasManyNewcomers reports whether a quarter of this node's neighbours in the key space have joined
// since the round. A node that joins dials its neighbours, so they are a fair sample of the mesh.
// About a quarter of the servers are then new too, and have no records.
func (d *DHT) hasManyNewcomers(m *serverMap) bool {
	_, bucket := d.table.current()
	neighbours := kb.SortClosestPeers(d.host.Network().Peers(), kb.ConvertPeerID(d.host.ID()))
	neighbours = neighbours[:min(bucket, len(neighbours))]
	all := len(neighbours)
	return all > 0 && 4*len(slices.DeleteFunc(neighbours, m.knows)) >= all
}

// explore adds the nodes around those records to m that lie in no explored region. The records are
// sorted by position.
func (d *DHT) explore(ctx context.Context, m *serverMap, records []record) error {
	current := -1 // the region of the last record
	for _, r := range records {
		if current >= 0 && m.explored[current].contains(r.at) {
			continue
		}
		current = slices.IndexFunc(m.explored, func(e region) bool { return e.contains(r.at) })
		if current >= 0 {
			continue
		}
		closest, all, err := d.closestPeers(ctx, r)
		if err != nil {
			return err
		}
		found := region{r.at, 64}
		for _, id := range closest {
			// We now know all nodes that are closer to the key than the farthest of these.
			found.bits = min(found.bits, commonBits(positionOf([]byte(id)), r.at)+1)
			// The search has dialed each of them, so an unconnected one is dead. Other nodes go on
			// naming dead nodes for some minutes.
			if d.isConnected(id) {
				m.add(id)
			}
		}
		if all {
			found.bits = 0
		}
		m.explored = append(m.explored, found)
	}
	return nil
}

// closestPeers searches for the nodes that are closest to a record. all is true if the mesh has no
// others.
func (d *DHT) closestPeers(ctx context.Context, r record) (closest []peer.ID, all bool, err error) {
	d.looks.Add(1)
	k, bucket := d.table.current()
	search, cancel := context.WithTimeout(ctx, exploreTimeout)
	defer cancel()
	closest, err = k.GetClosestPeers(search, string(r.key(d.cfg.Zone)))
	if len(closest) == 0 || ctx.Err() != nil {
		return nil, false, errors.Join(kb.ErrLookupFailure, err)
	}
	return closest, err == nil && len(closest) < bucket, nil // a search that timed out is good enough
}
