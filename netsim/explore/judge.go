package explore

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// Verdict says how meshd did in a scenario.
type Verdict struct {
	Scenario string `json:"scenario"`
	Family   string `json:"family,omitempty"` // empty if the scenario is not that of a fleet
	Seed     uint64 `json:"seed"`
	Faults   bool   `json:"faults"` // something goes wrong in the scenario

	Broken []Breach `json:"broken"`
	// Conflicts are breaches that do not count, because the promises conflict: the extra copies
	// kept all hosts in time. With wait_for_peers there are no extra copies, but a host is late.
	Conflicts []Breach `json:"conflicts"`
	// Needless says that meshd moved too many copies, and keeps all promises with wait_for_peers.
	Needless bool `json:"needless"`
	// WaitingIsLate says that meshd moved too many copies, and a host is late with wait_for_peers.
	WaitingIsLate bool `json:"waiting_is_late"`

	OriginCopies  float64 `json:"origin_copies"`
	CrossedCopies float64 `json:"crossed_copies"`
	LastS         float64 `json:"last_s"`
	DirectS       float64 `json:"direct_s"` // LastS if all hosts pull directly
	BoundS        float64 `json:"bound_s"`

	LateZones []LateZone `json:"late_zones"`
	// Sites is empty if something goes wrong in the scenario, or its hosts do not pull at once.
	Sites []Site `json:"sites"`
}

// Judge checks a scenario against the promises. It fails if ctx ends, or if a direct pull cannot be
// simulated.
func Judge(ctx context.Context, s *spec.Scenario) (Verdict, error) {
	direct, err := netsim.Run(ctx, withoutMesh(s), netsim.Options{System: "direct", Workers: 1})
	if err != nil {
		return Verdict{}, fmt.Errorf("%s, direct: %w", s.Name, err)
	}
	r, broken, err := play(ctx, s, direct)
	if err != nil {
		return Verdict{}, err
	}
	v := Verdict{
		Scenario: s.Name, Seed: s.Seed, Faults: len(s.Faults) > 0, Broken: []Breach{}, Conflicts: []Breach{},
		OriginCopies: r.OriginCopies, CrossedCopies: r.CrossedCopies,
		LastS: r.LastS, DirectS: direct.LastS, BoundS: r.BoundS, LateZones: lateZones(r, direct),
	}
	if v.Sites, err = compareSites(ctx, s, r); err != nil {
		return Verdict{}, err
	}
	var waiting []Breach // with wait_for_peers
	if slices.ContainsFunc(broken, aboutCopies) {
		if _, waiting, err = play(ctx, waitingForPeers(s), direct); err != nil {
			return Verdict{}, err
		}
		v.Needless, v.WaitingIsLate = len(waiting) == 0, breaks(waiting, InTime)
	}
	v.sort(broken, waiting)
	return v, nil
}

// sort divides the breaches of a run into Broken and Conflicts. waiting has those of the run with
// wait_for_peers.
func (v *Verdict) sort(broken, waiting []Breach) {
	savedTime := breaks(waiting, InTime) && !breaks(broken, InTime)
	for _, b := range broken {
		if aboutCopies(b) && savedTime && !breaks(waiting, b.Promise) {
			v.Conflicts = append(v.Conflicts, b)
		} else {
			v.Broken = append(v.Broken, b)
		}
	}
}

func aboutCopies(b Breach) bool { return b.Promise != Complete && b.Promise != InTime }

// play runs a scenario with meshd. A run that stalls or breaks an invariant is a breach, not an
// error.
func play(ctx context.Context, s *spec.Scenario, direct *report.Result) (*report.Result, []Breach, error) {
	r, err := netsim.Run(ctx, s, netsim.Options{Workers: 1})
	switch {
	case err == nil:
		return r, breaches(s, r, direct), nil
	case r == nil || ctx.Err() != nil:
		return nil, nil, fmt.Errorf("%s: %w", s.Name, err)
	}
	why, _, _ := strings.Cut(err.Error(), "\n")
	return r, []Breach{{Complete, why}}, nil
}

// standstill is the factor on a link that carries next to nothing.
const standstill = 1e-9

// withoutMesh returns the scenario in terms that the model of a direct pull knows. It removes what
// only concerns nodes. Hosts and zones that are stopped or cut off get links that carry almost
// nothing instead.
func withoutMesh(s *spec.Scenario) *spec.Scenario {
	one := *s
	one.Liars, one.Warm, one.Faults = nil, nil, slices.Clone(s.Faults)
	for i := range one.Faults { // each keeps its index, which decides whom it hits
		switch f := &one.Faults[i]; {
		case f.StopSeeds > 0:
			f.KillSeeds, f.StopSeeds = f.StopSeeds, 0
		case f.Stop > 0:
			f.Slow, f.Stop, f.Factor = f.Stop, 0, standstill
		case f.Cut != "":
			f.Pipe, f.Cut, f.Factor = f.Cut, "", standstill
		}
	}
	return &one
}

func waitingForPeers(s *spec.Scenario) *spec.Scenario {
	one := *s
	one.Swarm = map[string]string{}
	maps.Copy(one.Swarm, s.Swarm)
	one.Swarm["wait_for_peers"] = "true"
	return &one
}

// Judge checks the fleet against the promises.
func (f Fleet) Judge(ctx context.Context) (Verdict, error) {
	s, err := f.Scenario()
	if err != nil {
		return Verdict{}, err
	}
	v, err := Judge(ctx, s)
	v.Family = f.Family
	return v, err
}

// JudgeAll judges fleets with the given number of goroutines; 0 is one per processor. It returns
// the verdicts in the order of the fleets. After an error it returns those that were complete.
func JudgeAll(ctx context.Context, fleets []Fleet, workers int) ([]Verdict, error) {
	verdicts := make([]Verdict, len(fleets))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(cmp.Or(workers, runtime.GOMAXPROCS(0)))
	for i, f := range fleets {
		if ctx.Err() != nil {
			g.Go(func() error { return context.Cause(ctx) })
			break
		}
		g.Go(func() (err error) {
			verdicts[i], err = f.Judge(ctx)
			return err
		})
	}
	err := g.Wait()
	return slices.DeleteFunc(verdicts, func(v Verdict) bool { return v.Scenario == "" }), err
}

// String returns the breaches, late zones and slow sites in one line.
func (v Verdict) String() string {
	var parts []string
	for _, b := range v.Broken {
		parts = append(parts, b.Text)
	}
	for _, b := range v.Conflicts {
		parts = append(parts, b.Text+" (the promises conflict)")
	}
	for _, z := range v.LateZones {
		parts = append(parts, z.String())
	}
	for _, s := range v.slowSites() {
		parts = append(parts, s.String())
	}
	if v.Needless {
		parts = append(parts, "all promises are kept with wait_for_peers")
	}
	if v.WaitingIsLate {
		parts = append(parts, "late with wait_for_peers")
	}
	return cmp.Or(strings.Join(parts, "; "), "all promises are kept")
}
