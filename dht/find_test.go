package dht

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
)

// A node that holds only a part of a blob is found by the other nodes of its zone until its
// records expire, and never by nodes of other zones.
func TestPartialHolderIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ttl = 10 * time.Minute
		hosts := simHosts(t, 8)
		nodes := startNodes(t, hosts, func(i int) Config {
			c := inZones(2)(i)
			c.RecordTTL = ttl
			return c
		})
		time.Sleep(10 * time.Second)
		d := digest.FromString("in part")
		nodes[2].ProvidePart(d)
		time.Sleep(3 * time.Second)
		check := func(when string, from int, want ...peer.ID) {
			t.Helper()
			if got := findAll(t, nodes[from], d); !slices.Equal(got, want) {
				t.Errorf("%s: node %d finds %v, want %v", when, from, got, want)
			}
		}
		check("announced", 4, hosts[2].ID())
		check("announced", 5) // in the other zone
		time.Sleep(ttl + time.Minute)
		check("after it expired", 4)
		if s := nodes[2].Stats(); s.Announced != 0 || s.Left != 0 {
			t.Errorf("stats %+v", s)
		}
	})
}
