package lab

import (
	"cmp"
	"slices"
)

// Median sums up several runs of a scenario with the same system. It returns nil if there are
// none. The result is the run whose last host took the median time, but each figure in measures is
// replaced by its median, and failed hosts and wrong bytes are those of the worst run.
func Median(runs []*Result) *Result {
	if len(runs) == 0 {
		return nil
	}
	sorted := slices.SortedFunc(slices.Values(runs), func(a, b *Result) int { return cmp.Compare(a.LastS, b.LastS) })
	r := *sorted[len(sorted)/2]
	r.Runs = len(runs)
	r.ZoneTimes = slices.Clone(r.ZoneTimes)
	for i, at := range r.measures() {
		var all []float64
		for _, one := range runs {
			all = append(all, *one.measures()[i])
		}
		slices.Sort(all)
		*at = all[len(all)/2]
	}
	for _, one := range runs {
		r.OriginCopiesMost = max(r.OriginCopiesMost, one.OriginCopies)
		r.WrongBytes = max(r.WrongBytes, one.WrongBytes)
		if one.Failed > r.Failed {
			r.Failed, r.Completed, r.Errors = one.Failed, one.Completed, one.Errors
		}
	}
	return &r
}

// measures returns the figures of which Median takes the median.
func (r *Result) measures() []*float64 {
	all := []*float64{
		&r.MedianS, &r.P99S, &r.LastS, &r.MedianOverBound, &r.P99OverBound, &r.LastOverBound, &r.EndS,
		&r.FirstByteS, &r.FirstByteP99S, &r.OriginCopies, &r.ZoneCopies, &r.ZoneCopiesMax,
		&r.CrossedCopies, &r.Duplicates, &r.CPUS, &r.CPUPerGiB, &r.CPUBusy, &r.CPULab, &r.RouterLateS, &r.WallS,
	}
	for i := range r.ZoneTimes {
		z := &r.ZoneTimes[i]
		all = append(all, &z.MedianS, &z.LastS, &z.EndS)
	}
	return all
}
