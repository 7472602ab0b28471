package gossip

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// relayTimeout is how long a watched member may be unconnected before it counts as dead. Waiting for
// it to expire would take too long: half an hour in a zone of a thousand.
const relayTimeout = 20 * time.Second

// isRelay reports whether this node should be a relay of its zone, which it should if fewer than n
// living members rank above it. To know that, the node has to stay connected to the watched
// members: the next members above it in rank, up to 2n living ones. So if all relays die at once,
// their successors notice. About 2n nodes watch each member, in a zone of any size.
func (t *table) isRelay(zone string, n int, now time.Time) (relay bool, watched []peer.ID) {
	self := &member{rank: rank(zone, t.self)}
	self.ID = t.self
	var above []*member
	for _, m := range t.members {
		if m.Zone == zone && byRank(m, self) < 0 {
			above = append(above, m)
		}
	}
	slices.SortFunc(above, byRank)
	alive := 0
	for _, m := range slices.Backward(above) {
		if alive < 2*n {
			watched = append(watched, m.ID)
		}
		switch {
		case m.Direct || alive >= 2*n:
			m.missingSince = time.Time{}
		case m.missingSince.IsZero():
			m.missingSince = now
		case now.Sub(m.missingSince) >= relayTimeout:
			continue
		}
		alive++
	}
	return alive < n, watched
}

// byRank orders the members of a zone, the highest ranked first.
func byRank(a, b *member) int {
	if a.rank != b.rank {
		return cmp.Compare(b.rank, a.rank)
	}
	return cmp.Compare(a.ID, b.ID)
}

// rank returns the rendezvous hash of a peer in a zone, a number that every node computes alike.
// The members with the highest numbers are the relays of the zone.
func rank(zone string, id peer.ID) uint64 {
	sum := sha256.Sum256([]byte("meshd/relay\x00" + zone + "\x00" + string(id)))
	return binary.BigEndian.Uint64(sum[:])
}

// weightKey and weight are a rendezvous hash that takes nanoseconds, for rankings of all members
// that are made often. It is FNV-1a with the finaliser of SplitMix64. It is not collision
// resistant, but nobody gains by ranking high.
func weightKey(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 1099511628211
	}
	return h
}

func weight(key uint64, id peer.ID) uint64 {
	x := key ^ weightKey(string(id))
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
