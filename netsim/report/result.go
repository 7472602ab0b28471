package report

import (
	"slices"
	"time"
)

// Result is the outcome of a run. Times are those of judged hosts, from the arrival of each; slow
// classes, liars and killed hosts are not judged. Copies are multiples of the image's size.
type Result struct {
	Scenario string `json:"scenario"`
	System   string `json:"system"`
	Seed     uint64 `json:"seed"`

	Nodes  int     `json:"nodes"`
	Zones  int     `json:"zones"`
	Bytes  int64   `json:"bytes"` // of the image
	BoundS float64 `json:"bound_s"`
	Bound  string  `json:"bound_by"`

	MedianS float64 `json:"median_s"`
	P99S    float64 `json:"p99_s"`
	LastS   float64 `json:"last_s"` // the longest pull of a host; see also EndS
	// MedianOverBound is MedianS / BoundS, and so on.
	MedianOverBound float64 `json:"median_over_bound"`
	P99OverBound    float64 `json:"p99_over_bound"`
	LastOverBound   float64 `json:"last_over_bound"`
	EndS            float64 `json:"end_s"` // when the last host finished, from the start of the scenario
	FirstByteS      float64 `json:"first_byte_s"`
	FirstByteP99S   float64 `json:"first_byte_p99_s"`
	// LongestWaitS is the longest time for which a client got no byte of a layer that it was pulling.
	LongestWaitS float64 `json:"longest_wait_s"`

	OriginCopies   float64 `json:"origin_copies"`
	OriginRequests int64   `json:"origin_requests"`
	// ZoneCopies is how many copies of the image entered a zone, as the mean of the zones without
	// the registry. ZoneCopiesMax is the number for the zone with the most.
	ZoneCopies    float64            `json:"zone_copies"`
	ZoneCopiesMax float64            `json:"zone_copies_max"`
	IntoZone      map[string]float64 `json:"into_zone"`
	// CrossedCopies is how many copies crossed between zones in all: the sum of IntoZone. It
	// includes what came from a registry outside all zones.
	CrossedCopies float64 `json:"crossed_copies"`
	// Duplicates is the share of the moved bytes that were useless: received twice, corrupt, or of
	// a transfer that was stopped.
	Duplicates float64          `json:"duplicates"`
	BySource   map[string]int64 `json:"bytes_by_source"`

	Messages     int64   `json:"control_messages"`
	MessageBytes int64   `json:"control_bytes"`
	MessageShare float64 `json:"control_share"` // share of the moved bytes
	Requests     int64   `json:"piece_requests"`
	Busy         int64   `json:"piece_busy"`
	// Partners is the number of peers with which the median host has exchanged control messages, and
	// MostPartners that of the busiest host. Seeds are left out, and other systems have neither figure.
	Partners     int `json:"partners"`
	MostPartners int `json:"most_partners"`
	// Completed and Failed count judged hosts; OthersCompleted and OthersFailed count slow hosts
	// and liars. GaveUp counts the reasons of hosts that gave up.
	Completed       int            `json:"completed"`
	Failed          int            `json:"failed"`
	GaveUp          map[string]int `json:"gave_up,omitempty"`
	OthersCompleted int            `json:"others_completed"`
	OthersFailed    int            `json:"others_failed"`
	Killed          int            `json:"killed"`
	WrongBytes      int64          `json:"wrong_bytes"` // in blobs that clients were told are verified
	// TaintedBytes are the wrong bytes that clients read before the check of the whole blob
	// failed.
	TaintedBytes int64 `json:"tainted_bytes"`
	Quarantines  int64 `json:"quarantines"`

	Links     []LinkLoad `json:"links"`
	ZoneTimes []ZoneTime `json:"zone_times"`

	// Verdict is set if the run stopped early.
	Verdict *StalledError `json:"verdict,omitempty"`

	// WallS is the wall time of the run. All other fields are the same for the same scenario and
	// seed.
	WallS float64 `json:"-"`

	// Caption names the run in pictures.
	Caption Caption `json:"-"`

	Hosts  []HostTime           `json:"-"` // see WriteHosts
	Curve  []float64            `json:"-"` // sorted seconds that the pulls of judged hosts took
	Ends   []float64            `json:"-"` // the same from the start of the scenario
	Series map[string][]float64 `json:"-"` // bytes per second by source, with one value for each BinS
	Pipes  map[string][]float64 `json:"-"` // the same for each shared link
	// Between has the bytes from each zone to each zone, in the order of the scenario. Its last row
	// has those from the registry.
	Between [][]int64 `json:"-"`
}

// Caption is the name of a run in words.
type Caption struct {
	Scenario string // the name in the scenario file
	Variant  string // what tells the run apart from the others of that file: "link into site: 50 Mbit/s"
	Swept    Swept
}

// Swept is the place of a run in the picture of its sweep. It is empty if the file has no sweep.
type Swept struct {
	Field  string // the field on the horizontal axis: "link into site"
	Value  string // "50 Mbit/s"
	Others string // the rest of the variant; runs with the same rest form a line
}

// With returns the caption with more words in its variant.
func (c Caption) With(words string) Caption {
	if c.Variant != "" {
		c.Variant += ", "
	}
	c.Variant += words
	return c
}

// Bin is the time that one value in a series stands for.
const Bin = 100 * time.Millisecond

// BinS is Bin in seconds.
const BinS = float64(Bin) / 1e9

// LinkLoad is the traffic on a shared link.
type LinkLoad struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
	// Peak is the highest load within one Bin, as a share of the highest capacity that the link has
	// had. It is 0 for a link without a limit.
	Peak float64 `json:"peak"`
}

// ZoneTime is how long the judged hosts of a zone took that finished.
type ZoneTime struct {
	Zone    string  `json:"zone"`
	Hosts   int     `json:"hosts"`
	MedianS float64 `json:"median_s"`
	LastS   float64 `json:"last_s"` // the longest pull of a host
	EndS    float64 `json:"end_s"`  // when the last host finished, from the start of the scenario
}

// HostTime is how the pull of one host went, with times in seconds.
type HostTime struct {
	Name, Zone           string
	Arrival, First, Took float64 // First and Took count from the arrival; 0 unless State is "done"
	State                string  // "done", "failed" or "killed"
}

// Bound is the least time that the longest pull takes with any system, and what sets it.
type Bound struct {
	Time time.Duration
	By   string // "origin", "host", "swarm", "pipe into ZONE", "pipe out of ZONE", "pipes out"
}

// Outcome is how the pull of one host went.
type Outcome struct {
	Name, Zone  string
	Arrival     time.Duration // from the start of the scenario
	Judged      bool          // the host counts in the times of the result
	Done        bool
	Killed      bool
	GaveUp      string        // reason, if the host gave up
	Took, First time.Duration // from the host's arrival to its last and first byte; valid if Done
	End         time.Duration // last byte, from the start of the scenario
	Wait        time.Duration // the longest time without a byte of a layer
}

// SetOutcomes sets in r how many hosts finished, failed and were killed, and how long the judged
// ones took.
func SetOutcomes(r *Result, outcomes []Outcome) {
	var took, first []float64
	var ends []float64
	byZone := map[string][]float64{}
	zoneEnds := map[string]float64{}
	for _, o := range outcomes {
		host := HostTime{Name: o.Name, Zone: o.Zone, Arrival: o.Arrival.Seconds(), State: "failed"}
		if o.Done {
			host.First, host.Took, host.State = o.First.Seconds(), o.Took.Seconds(), "done"
		} else if o.Killed {
			host.State = "killed"
		}
		r.Hosts = append(r.Hosts, host)
		if _, seen := byZone[o.Zone]; !seen {
			byZone[o.Zone] = nil
			r.ZoneTimes = append(r.ZoneTimes, ZoneTime{Zone: o.Zone})
		}
		if o.Judged && !o.Killed {
			r.LongestWaitS = max(r.LongestWaitS, o.Wait.Seconds())
		}
		switch {
		case o.Killed && !o.Done:
			r.Killed++
		case !o.Judged && !o.Done:
			r.OthersFailed++
		case !o.Judged:
			r.OthersCompleted++
		case !o.Done:
			r.Failed++
			if o.GaveUp != "" {
				if r.GaveUp == nil {
					r.GaveUp = map[string]int{}
				}
				r.GaveUp[o.GaveUp]++
			}
		default:
			r.Completed++
			took, first = append(took, o.Took.Seconds()), append(first, o.First.Seconds())
			byZone[o.Zone] = append(byZone[o.Zone], o.Took.Seconds())
			ends = append(ends, o.End.Seconds())
			zoneEnds[o.Zone] = max(zoneEnds[o.Zone], o.End.Seconds())
		}
	}
	for i := range r.ZoneTimes {
		z := &r.ZoneTimes[i]
		times := byZone[z.Zone]
		slices.Sort(times)
		z.Hosts, z.MedianS, z.LastS = len(times), quantile(times, 0.5), quantile(times, 1)
		z.EndS = zoneEnds[z.Zone]
	}
	slices.Sort(took)
	slices.Sort(first)
	slices.Sort(ends)
	r.Curve = took
	r.Ends = ends
	r.EndS = quantile(ends, 1)
	r.MedianS, r.P99S, r.LastS = quantile(took, 0.5), quantile(took, 0.99), quantile(took, 1)
	r.FirstByteS, r.FirstByteP99S = quantile(first, 0.5), quantile(first, 0.99)
}

// SetPartners sets the figures about partners in r, from the number of partners of each host.
func SetPartners(r *Result, counts []int) {
	if len(counts) == 0 {
		return
	}
	sorted := slices.Sorted(slices.Values(counts))
	r.Partners = sorted[(len(sorted)-1)/2]
	r.MostPartners = sorted[len(sorted)-1]
}

// SetBound sets the bound in r, and the times as multiples of it. Call it after SetOutcomes, which
// sets the times.
func SetBound(r *Result, b Bound) {
	r.BoundS, r.Bound = b.Time.Seconds(), b.By
	if r.BoundS > 0 {
		r.MedianOverBound, r.P99OverBound, r.LastOverBound = r.MedianS/r.BoundS, r.P99S/r.BoundS, r.LastS/r.BoundS
	}
}

// SetCopies sets how many copies of the image left the registry and entered each zone. home is the
// registry's zone, -1 for none; origin and into are bytes.
func SetCopies(r *Result, zoneNames []string, home int, origin int64, into []int64) {
	size := max(float64(r.Bytes), 1)
	r.OriginCopies, r.IntoZone = float64(origin)/size, map[string]float64{}
	zones := 0
	for z, name := range zoneNames {
		copies := float64(into[z]) / size
		r.IntoZone[name] = copies
		r.CrossedCopies += copies
		if z == home {
			continue
		}
		zones++
		r.ZoneCopies += copies
		r.ZoneCopiesMax = max(r.ZoneCopiesMax, copies)
	}
	r.ZoneCopies /= max(float64(zones), 1)
}

// quantile returns the q-quantile of a sorted list; 0 for an empty one.
func quantile(sorted []float64, q float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[int(float64(len(sorted)-1)*q)]
}
