package demo

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/meshd-project/meshd/internal/safetext"
)

// oneCopy is the highest number of copies that still counts as one, and needs no explanation in
// the report.
const oneCopy = 1.005

// shared reports whether nodes have shared the image, given how many copies they fetched from
// outside. They have if that number is nearer to one copy in all than to one copy for each node.
// The result is true for a single node, which cannot share.
func shared(copies float64, nodes int) bool { return nodes == 1 || copies < float64(1+nodes)/2 }

// report has the results of the demo.
type report struct {
	what    string // image or model
	size    int64  // in bytes
	results []result
	origin  int64 // bytes of blobs that the registry sent, as it counted them
}

func newReport(what string, size int64, results []result, origin int64) *report {
	return &report{what: what, size: size, results: results, origin: origin}
}

// originCopies returns how many times the registry sent the image.
func (r *report) originCopies() float64 { return float64(r.origin) / float64(r.size) }

// zoneCopies returns how many times the zone received the image from outside: the registry or
// other zones.
func (r *report) zoneCopies(zone string) float64 {
	var in int64
	for _, x := range r.results {
		if x.node.Zone == zone {
			in += x.in.OtherZone + x.in.Origin
		}
	}
	return float64(in) / float64(r.size)
}

// peerShare returns the share of received bytes that came from peers.
func (r *report) peerShare() float64 {
	var peers, all int64
	for _, x := range r.results {
		peers += x.in.Zone + x.in.OtherZone
		all += x.in.Zone + x.in.OtherZone + x.in.Origin
	}
	if all == 0 {
		return 0
	}
	return float64(peers) / float64(all)
}

func (r *report) zones() []string {
	var zones []string
	for _, x := range r.results {
		if !slices.Contains(zones, x.node.Zone) {
			zones = append(zones, x.node.Zone)
		}
	}
	return zones
}

// nodesIn returns the number of nodes in a zone.
func (r *report) nodesIn(zone string) (n int) {
	for _, x := range r.results {
		if x.node.Zone == zone {
			n++
		}
	}
	return n
}

// explainExtra says why a demo that went well moved more than one copy.
func (r *report) explainExtra(w io.Writer) {
	most := r.originCopies()
	for _, z := range r.zones() {
		most = max(most, r.zoneCopies(z))
	}
	if most > oneCopy && r.verdict() == nil {
		safetext.Fprintf(w, "%.1f %% more than one copy was fetched. When a peer is slow, as on a busy\n"+
			"machine, a node also asks another peer or the origin for the same piece.\n", 100*(most-1))
	}
}

// write prints a table of at most 80 columns and a line with the totals.
func (r *report) write(w io.Writer) {
	fmt.Fprintln(w, "MiB received by each node, by source:")
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "\t\t\tfirst\t\town\tother\t\t\t")
	fmt.Fprintln(t, "node\tzone\ttime\tbyte\tdisk\tzone\tzone\torigin\tverified\t")
	for _, x := range r.results {
		name := x.node.Name
		if x.node.Seed {
			name += " (seed)"
		}
		verified := "yes"
		if x.err != nil {
			verified = "NO"
		}
		safetext.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t\n", name, x.node.Zone, seconds(x.took), seconds(x.firstByte),
			mebi(x.in.Disk), mebi(x.in.Zone), mebi(x.in.OtherZone), mebi(x.in.Origin), verified)
	}
	t.Flush()
	r.explainExtra(w)
	copies := make([]string, 0, len(r.results))
	for _, z := range r.zones() {
		copies = append(copies, fmt.Sprintf("%s %.2f", z, r.zoneCopies(z)))
	}
	safetext.Fprintf(w, "%s %s MiB: origin copies %.3f, copies into each zone: %s, from peers %.0f %%\n",
		r.what, mebi(r.size), r.originCopies(), strings.Join(copies, " "), 100*r.peerShare())
}

// verdict returns nil if the demo went well. Otherwise its error lists the pulls that failed, and
// where nodes did not share.
func (r *report) verdict() error {
	var failed []string
	for _, x := range r.results {
		if x.err != nil {
			failed = append(failed, fmt.Sprintf("%s: %v", x.node.Name, x.err))
		}
	}
	if c := r.originCopies(); !shared(c, len(r.results)) {
		failed = append(failed, fmt.Sprintf("the mesh does not share: the registry sent %.3f copies to %d nodes", c, len(r.results)))
	}
	for _, z := range r.zones() {
		if c, n := r.zoneCopies(z), r.nodesIn(z); !shared(c, n) {
			failed = append(failed, fmt.Sprintf("%s does not share: its %d nodes received %.2f copies", z, n, c))
		}
	}
	if len(failed) == 0 {
		return nil
	}
	return safetext.Block("the demo failed:\n  " + strings.Join(failed, "\n  "))
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

func mebi(n int64) string { return fmt.Sprintf("%.1f", float64(n)/(1<<20)) }
