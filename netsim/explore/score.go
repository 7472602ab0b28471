package explore

import (
	"fmt"

	"github.com/meshd-project/meshd/netsim/report"
)

// Score sums up how meshd did in many fleets. A change to the policy is judged by it, because every
// policy loses in some single fleets.
type Score struct {
	Fleets     int
	Copies     float64 // mean number of copies that the registry sent
	OverDirect float64 // mean of the longest pull's time over that without meshd
	Late       int     // number of fleets with a late zone
}

// ScoreOf returns the score of some verdicts.
func ScoreOf(verdicts []Verdict) Score {
	s := Score{Fleets: len(verdicts)}
	for _, v := range verdicts {
		s.Copies += v.OriginCopies / float64(s.Fleets)
		s.OverDirect += v.LastS / v.DirectS / float64(s.Fleets)
		if len(v.LateZones) > 0 {
			s.Late++
		}
	}
	return s
}

func (s Score) String() string {
	return fmt.Sprintf("mean copies %.3f, mean time over direct %.3f, a late zone in %d of %d fleets",
		s.Copies, s.OverDirect, s.Late, s.Fleets)
}

// A zone is late if it needs more than lateZoneFactor times its direct time plus lateZoneSeconds.
const (
	lateZoneFactor  = 2
	lateZoneSeconds = 10
)

// LateZone is a zone that would have been much better off without meshd.
type LateZone struct {
	Zone    string  `json:"zone"`
	LastS   float64 `json:"last_s"`   // the time of its slowest host
	DirectS float64 `json:"direct_s"` // LastS if all hosts pull directly
}

func (z LateZone) String() string {
	return fmt.Sprintf("zone %s is late: %.1f s, directly %.1f s", z.Zone, z.LastS, z.DirectS)
}

// lateZones returns the late zones of a run. direct is the same scenario without meshd.
func lateZones(r, direct *report.Result) []LateZone {
	directly := map[string]float64{}
	for _, z := range direct.ZoneTimes {
		directly[z.Zone] = z.LastS
	}
	late := []LateZone{}
	for _, z := range r.ZoneTimes {
		if d := directly[z.Zone]; d > 0 && z.LastS > lateZoneFactor*d+lateZoneSeconds {
			late = append(late, LateZone{z.Zone, z.LastS, d})
		}
	}
	return late
}
