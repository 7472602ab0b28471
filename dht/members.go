package dht

import (
	"github.com/opencontainers/go-digest"
)

// Members tells how large the mesh and the zone are. Its methods may be called from any
// goroutine and do not block.
type Members interface {
	// Count returns the number of known members in all zones, including this node.
	Count() int
	// ZoneRank returns this node's place in a ranking of its zone's members, which differs for
	// each blob: how many members rank before this node, and the size of the zone, including this
	// node. All members of a zone compute the same ranking.
	ZoneRank(blob digest.Digest) (before, of int)
}

// noMembers is the Members of a node that is alone in the mesh.
type noMembers struct{}

func (noMembers) Count() int                        { return 1 }
func (noMembers) ZoneRank(digest.Digest) (int, int) { return 0, 1 }
