package explore

import (
	"fmt"
	"math"

	"github.com/meshd-project/meshd/netsim/report"
)

// Score sums up how meshd did in many fleets. A change to the policy is judged by it, because every
// policy loses in some single fleets.
type Score struct {
	Fleets     int
	Copies     float64 // mean number of copies that the registry sent
	OverDirect float64 // mean of the longest pull's time over that without meshd
	Late       int     // number of fleets with a late zone

	// OverProxy is the geometric mean of the highest Site.OverProxy of each fleet, and WorstOverProxy
	// the highest of all. Both leave out fleets without Verdict.Sites, and are 0 if none is left.
	OverProxy, WorstOverProxy float64
	SlowSites                 int // number of fleets with a site above maxOverProxy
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
		if len(v.slowSites()) > 0 {
			s.SlowSites++
		}
	}
	s.OverProxy, s.WorstOverProxy = worstSites(verdicts)
	return s
}

// worstSites returns Score.OverProxy and Score.WorstOverProxy.
func worstSites(verdicts []Verdict) (mean, worst float64) {
	compared := only(verdicts, func(v Verdict) bool { return len(v.Sites) > 0 })
	if len(compared) == 0 {
		return 0, 0
	}
	var logs float64
	for _, v := range compared {
		logs += math.Log(v.overProxy())
		worst = max(worst, v.overProxy())
	}
	return math.Exp(logs / float64(len(compared))), worst
}

func (s Score) String() string {
	text := fmt.Sprintf("mean copies %.3f, mean time over direct %.3f, a late zone in %d of %d fleets",
		s.Copies, s.OverDirect, s.Late, s.Fleets)
	if s.OverProxy == 0 {
		return text
	}
	return text + fmt.Sprintf("; slowest site over its proxy %.2f (at worst %.2f), above %g in %d fleets",
		s.OverProxy, s.WorstOverProxy, maxOverProxy, s.SlowSites)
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
