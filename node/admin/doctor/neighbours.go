package doctor

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
)

// neighbourTable is one of the tables in which Linux keeps the link addresses of the hosts in its
// subnets. While it is full, the kernel drops packets to further hosts.
type neighbourTable struct {
	version string // as in the names of the sysctls
	stats   string // its file in /proc/net/stat
}

var neighbourTables = []neighbourTable{{"ipv4", "arp_cache"}, {"ipv6", "ndisc_cache"}}

// checkNeighbourTables reports a table that is too small for the peers of this node. That concerns
// seeds, to which all members stay connected.
func (n *Node) checkNeighbourTables(context.Context) []Check {
	return neighbourChecks(os.DirFS("/proc"), n.Topology.Connected())
}

// neighbourChecks reports the tables that have overflowed and are still not much larger than the
// number of peers. Only an overflow proves that the peers are in this host's subnet.
func neighbourChecks(proc fs.FS, peers int) (out []Check) {
	for _, t := range neighbourTables {
		limit, overflows := t.limit(proc), t.overflows(proc)
		if limit == 0 || overflows == 0 || 2*peers <= limit {
			continue
		}
		found := fmt.Sprintf("the kernel's %s table has overflowed %d times since this host started: it has room for %d hosts, and this node has %d peers",
			t.version, overflows, limit, peers)
		size := max(16384, 4*peers)
		do := fmt.Sprintf("on this host: sysctl -w net.%[1]s.neigh.default.gc_thresh2=%[2]d net.%[1]s.neigh.default.gc_thresh3=%[3]d; keep both in /etc/sysctl.d",
			t.version, size/2, size)
		out = append(out, Check{Warn, "neighbour table", found, do})
	}
	return out
}

// limit returns how many hosts the table holds. It is 0 if that is hidden, as in a container with a
// network of its own.
func (t neighbourTable) limit(proc fs.FS) int {
	text, _ := fs.ReadFile(proc, "sys/net/"+t.version+"/neigh/default/gc_thresh3")
	limit, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return limit
}

// overflows returns how often the table was full, 0 if the kernel does not say. The file has a line
// of headings, and a line of hexadecimal numbers for each processor.
func (t neighbourTable) overflows(proc fs.FS) (sum uint64) {
	text, _ := fs.ReadFile(proc, "net/stat/"+t.stats)
	headings, rows, _ := strings.Cut(string(text), "\n")
	column := slices.Index(strings.Fields(headings), "table_fulls")
	if column < 0 {
		return 0
	}
	for row := range strings.Lines(rows) {
		if fields := strings.Fields(row); column < len(fields) {
			count, _ := strconv.ParseUint(fields[column], 16, 64)
			sum += count
		}
	}
	return sum
}
