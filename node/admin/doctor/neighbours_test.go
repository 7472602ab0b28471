package doctor

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestOverflowingNeighbourTableIsReported(t *testing.T) {
	const (
		calm       = "entries allocs table_fulls\n00000200 00000abc 00000000\n00000200 00000abc 00000000\n"
		overflowed = "entries allocs table_fulls\n00000200 00000abc 0000000a\n00000200 00000abc 00000010\n"
	)
	for name, row := range map[string]struct {
		stats, limit string
		peers        int
		warns        bool
	}{
		"seed in a large subnet":     {overflowed, "1024\n", 2000, true},
		"peers behind routers":       {calm, "1024\n", 2000, false},
		"limit raised since":         {overflowed, "16384\n", 2000, false},
		"filled by another program":  {overflowed, "1024\n", 20, false},
		"limit hidden from the node": {overflowed, "", 2000, false},
		"kernel without the count":   {"entries allocs\n00000200 00000abc\n", "1024\n", 2000, false},
	} {
		t.Run(name, func(t *testing.T) {
			got := neighbourChecks(fstest.MapFS{
				"net/stat/arp_cache":                    {Data: []byte(row.stats)},
				"sys/net/ipv4/neigh/default/gc_thresh3": {Data: []byte(row.limit)},
			}, row.peers)
			if (len(got) == 1) != row.warns {
				t.Fatalf("got %+v", got)
			}
			if row.warns && (!strings.Contains(got[0].Found, "26 times") || !strings.Contains(got[0].Do, "net.ipv4.neigh.default.gc_thresh3=16384")) {
				t.Errorf("got %+v", got)
			}
		})
	}
}
