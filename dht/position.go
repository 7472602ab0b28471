package dht

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
)

// position is the first 64 bits of the place that a key or a peer has in Kademlia's key space. It
// stands for a key in messages and in memory. If two keys ever have the same position, a search
// only contacts one node that does not have the blob.
type position uint64

// globalBit replaces the last bit in the position of a key. It is set for global keys.
const globalBit position = 1

// positionOf returns the position of a peer id, or of a key's multihash.
func positionOf(name []byte) position {
	sum := sha256.Sum256(name)
	return position(binary.BigEndian.Uint64(sum[:]))
}

// record says that this node has a blob, under the key of its zone or under the global key.
type record struct {
	at   position
	blob digest.Digest
}

func zoneRecord(zone string, blob digest.Digest) record {
	return record{positionOf(zoneKey(zone, blob).Hash()) &^ globalBit, blob}
}

func globalRecord(blob digest.Digest) record {
	return record{positionOf(globalKey(blob).Hash()) | globalBit, blob}
}

// key returns the record's key as kad-dht wants it.
func (r record) key(zone string) []byte {
	if r.at&globalBit != 0 {
		return globalKey(r.blob).Hash()
	}
	return zoneKey(zone, r.blob).Hash()
}

func sortRecords(records []record) {
	slices.SortFunc(records, func(a, b record) int { return cmp.Compare(a.at, b.at) })
}

// server is a DHT server: a node that stores the records of other nodes.
type server struct {
	at position
	id peer.ID
}

func serverOf(id peer.ID) server { return server{positionOf([]byte(id)), id} }

// span is the records of a list from index from up to, but not including, index to.
type span struct{ from, to int }

// assign gives each record to the copies servers that are closest to it, and returns the records of
// each server. Both lists are sorted by position.
func assign(records []record, servers []server, copies int) map[peer.ID][]span {
	out := make(map[peer.ID][]span)
	// walk gives the records of s to n of the servers. Above bit, the positions of the servers are
	// all the same, and so are those of the records.
	var walk func(s span, servers []server, n int, bit position)
	walk = func(s span, servers []server, n int, bit position) {
		if s.from == s.to || n <= 0 {
			return
		}
		if len(servers) <= n || bit == 0 {
			for _, k := range servers {
				out[k.id] = append(out[k.id], s)
			}
			return
		}
		i, _ := slices.BinarySearchFunc(records[s.from:s.to], bit, func(r record, bit position) int { return cmp.Compare(r.at&bit, bit) })
		j, _ := slices.BinarySearchFunc(servers, bit, func(k server, bit position) int { return cmp.Compare(k.at&bit, bit) })
		low, high := span{s.from, s.from + i}, span{s.from + i, s.to}
		walk(low, servers[:j], n, bit>>1)
		walk(low, servers[j:], n-j, bit>>1)
		walk(high, servers[j:], n, bit>>1)
		walk(high, servers[:j], n-len(servers[j:]), bit>>1)
	}
	walk(span{0, len(records)}, servers, copies, 1<<63)
	return out
}

// positions returns those of the records in some spans, at most maxPerProvider.
func positions(records []record, spans []span) []position {
	n := 0
	for _, s := range spans {
		n += s.to - s.from
	}
	out := make([]position, 0, n)
	for _, s := range spans {
		for _, r := range records[s.from:s.to] {
			out = append(out, r.at)
		}
	}
	return out[:min(n, maxPerProvider)]
}

func allPositions(records []record) []position { return positions(records, []span{{0, len(records)}}) }

// checksum returns the sum of some positions. Positions are hashes, so a different set has a
// different sum.
func checksum(list []position) (sum position) {
	for _, at := range list {
		sum += at
	}
	return sum
}
