package explore

import (
	"context"
	"slices"
	"time"
)

// Shrink returns a fleet that is as small and plain as it can find, and still breaks a promise that
// f breaks. Its About says what happens.
func Shrink(ctx context.Context, f Fleet, p Promise) (Fleet, error) {
	f = shrink(f, func(smaller Fleet) bool {
		if ctx.Err() != nil {
			return false
		}
		v, err := smaller.Judge(ctx) // fails for a fleet that makes no sense, such as one without hosts
		return err == nil && breaks(v.Broken, p)
	})
	v, err := f.Judge(ctx)
	f.About = v.String()
	return f, err
}

// shrink applies steps to a fleet as long as one leads to a fleet that still fails.
func shrink(f Fleet, fails func(Fleet) bool) Fleet {
	tried := map[string]bool{string(f.File()): true}
	for changed := true; changed; {
		changed = false
		// After a step succeeds, the same index is tried again. It now names the same step or the
		// next.
		for i := 0; i < len(steps(f)); {
			smaller := f.clone()
			steps(f)[i](&smaller)
			file := string(smaller.File())
			if !tried[file] && fails(smaller) {
				f, changed = smaller, true
			} else {
				i++
			}
			tried[file] = true
		}
	}
	return f
}

// A step makes a fleet smaller or plainer, or leaves it as it is.
type step func(*Fleet)

// steps returns the steps for a fleet, first those that save most time in later runs.
func steps(f Fleet) []step {
	return slices.Concat(zoneSteps(f), layerSteps(f), []step{
		func(f *Fleet) { f.fault = fault{} },
		func(f *Fleet) { f.wait = 0 },
		func(f *Fleet) { f.slowLink = 0 },
		func(f *Fleet) { f.trickle = 0 },
		func(f *Fleet) { f.registry.crawling = 0 },
		func(f *Fleet) { f.registry.perConnection = 0 },
		func(f *Fleet) { f.arrival = "" },
		func(f *Fleet) { f.over = max(f.over/2, time.Second).Truncate(time.Second) },
		func(f *Fleet) { f.parallel = 3 },
	})
}

func zoneSteps(f Fleet) []step {
	var all []step
	for i := range f.zones {
		if i > 0 || f.registry.cloud && len(f.zones) > 1 {
			all = append(all, func(f *Fleet) { f.zones = slices.Delete(f.zones, i, i+1) })
		}
	}
	for i := range f.zones {
		all = append(all,
			func(f *Fleet) { f.zones[i].hosts /= 2 },
			func(f *Fleet) { f.zones[i].hosts = max(f.zones[i].hosts-1, 0) },
			func(f *Fleet) { f.zones[i].seeds /= 2 },
			func(f *Fleet) { f.zones[i].unreachable = 0 },
			func(f *Fleet) { f.zones[i].uplink = 0 },
			func(f *Fleet) { f.zones[i].seedLink = f.zones[i].link },
		)
	}
	return all
}

// leastImage is the size below which layers are not halved. In a smaller image, a few extra pieces
// would count as many copies.
const leastImage kB = 16000

func layerSteps(f Fleet) []step {
	var all []step
	for i, size := range f.layers {
		if len(f.layers) > 1 {
			all = append(all, func(f *Fleet) { f.layers = slices.Delete(f.layers, i, i+1) })
		}
		if size >= 2000 && f.size()-size/2 >= leastImage {
			all = append(all, func(f *Fleet) { f.layers[i] = size / 2000 * 1000 })
		}
	}
	return all
}
