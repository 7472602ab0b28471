package spec

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meshd-project/meshd/netsim/quantity"
)

// Image is a list of layers, by their names. Images may share layers.
type Image struct {
	Name   string
	Layers []string
}

// Rollout lets the hosts of some zones pull an image. Each rollout is a run of its own, in which the
// layers of earlier ones are on the disks of their zones. So rollouts never compete for a link.
type Rollout struct {
	Image string
	At    quantity.Duration // when it begins; this only orders the rollouts
	Zones []string          // default: all
	Over  quantity.Duration // the hosts begin one after the other within it. Default: as Arrivals say
	Times float64           `check:"positive"` // how often a day it happens, for plans. Default 1
}

// Rollout returns the rollout that this run simulates, nil if the scenario has none.
func (s *Scenario) Rollout() *Rollout { return s.rollout }

// Pulls reports whether the hosts of a zone pull in this run.
func (s *Scenario) Pulls(zone string) bool {
	return s.rollout == nil || len(s.rollout.Zones) == 0 || slices.Contains(s.rollout.Zones, zone)
}

// Lacks returns how many bytes each host of a zone has to get in this run. It ignores Warm and
// Layer.Cached.
func (s *Scenario) Lacks(zone string) int64 {
	var n int64
	for _, l := range s.Layers {
		if s.Pulls(zone) && !slices.Contains(l.PresentIn, zone) {
			n += int64(l.Size) * int64(l.Count)
		}
	}
	return n
}

// rolloutRuns returns a run for each rollout in the order of their times, or s if it has none.
func (s *Scenario) rolloutRuns() []*Scenario {
	if len(s.Rollouts) == 0 {
		return []*Scenario{s}
	}
	var runs []*Scenario
	imageIndex, layerIndex := s.imageIndices(), s.layerIndices()
	layers := slices.Clone(s.Layers) // with the zones that have them by now
	for i, r := range slices.SortedStableFunc(slices.Values(s.Rollouts), func(a, b Rollout) int { return cmp.Compare(a.At, b.At) }) {
		setDefault(&r.Times, 1)
		run := *s
		run.rollout, run.Layers = &r, nil
		run.addVariant(variant{suffix: fmt.Sprintf(" rollout=%d", i+1), words: fmt.Sprintf("rollout %d: %s", i+1, r.Image)})
		if r.Over > 0 {
			run.Arrivals = []Arrival{{Kind: "rolling", Over: r.Over}}
		}
		for _, name := range s.Images[imageIndex.of(r.Image)].Layers {
			l := &layers[layerIndex.of(name)]
			run.Layers = append(run.Layers, *l)
			l.PresentIn = slices.DeleteFunc(s.ZoneNames(), func(z string) bool { return !run.Pulls(z) && !slices.Contains(l.PresentIn, z) })
		}
		runs = append(runs, &run)
	}
	return runs
}

func (s *Scenario) checkImages() error {
	zones, imageIndex, layerIndex := s.zoneIndices(), s.imageIndices(), s.layerIndices()
	for i, l := range s.Layers {
		at := fmt.Sprintf("layers[%d]", i)
		if l.Name != "" && layerIndex.of(l.Name) != i {
			return s.FieldError(at+".name", "there are two layers %q", l.Name)
		}
		if err := s.checkZoneNames(zones, at+".present_in", l.PresentIn); err != nil {
			return err
		}
		for k, c := range l.Cached {
			if err := s.checkZoneNames(zones, fmt.Sprintf("%s.cached[%d].zone", at, k), []string{c.Zone}); err != nil {
				return err
			}
		}
	}
	for i, image := range s.Images {
		at := fmt.Sprintf("images[%d]", i)
		switch {
		case imageIndex.of(image.Name) != i:
			return s.FieldError(at+".name", "there are two images %q", image.Name)
		case len(image.Layers) == 0:
			return s.FieldError(at+".layers", "is missing")
		case len(s.Rollouts) == 0:
			return s.FieldError("rollouts", "is missing: nobody pulls the images")
		}
		listed := indicesOf(image.Layers, func(name *string) string { return *name })
		for k, name := range image.Layers {
			if layerIndex.of(name) < 0 || listed.of(name) != k {
				return s.FieldError(at+".layers", "%q is no layer, or is listed twice", name)
			}
		}
	}
	return nil
}

// maxRollouts is the most rollouts that a scenario may have.
const maxRollouts = 100

func (s *Scenario) checkRollouts() error {
	switch {
	case len(s.Rollouts) > maxRollouts:
		return s.FieldError("rollouts", "%d rollouts, at most %d", len(s.Rollouts), maxRollouts)
	case len(s.Rollouts) > 0 && s.Churn.Rate > 0:
		return s.FieldError("churn", "does not work with rollouts")
	}
	zones, imageIndex := s.zoneIndices(), s.imageIndices()
	for i, r := range s.Rollouts {
		at := fmt.Sprintf("rollouts[%d]", i)
		if imageIndex.of(r.Image) < 0 {
			return s.FieldError(at+".image", "there is no image %q", r.Image)
		}
		if err := s.checkZoneNames(zones, at+".zones", r.Zones); err != nil {
			return err
		}
		if len(r.Zones) > 0 && !slices.ContainsFunc(r.Zones, func(z string) bool { return s.Zones[zones.of(z)].Hosts > 0 }) {
			return s.FieldError(at+".zones", "there is no host in these zones")
		}
	}
	return nil
}

func (s *Scenario) checkZoneNames(zones indices, field string, names []string) error {
	for _, name := range names {
		if zones.of(name) < 0 {
			return s.FieldError(field, "there is no zone %q", name)
		}
	}
	return nil
}
