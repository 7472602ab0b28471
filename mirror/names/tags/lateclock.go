package tags

import (
	"time"

	"github.com/meshd-project/meshd/mirror/names"
)

// lateClock handles the clock of a host without a battery, which starts in the past and may be set
// right later. Tags that the last run saved then seem to lie in the future.
type lateClock struct {
	newest time.Time     // of the saved tags
	behind time.Duration // how far the clock was behind that at the start; 0 if it was not
}

func newLateClock(saved names.Saved) (c lateClock) {
	changeTimes(saved, func(at time.Time) time.Time {
		if at.After(c.newest) {
			c.newest = at
		}
		return at
	})
	c.behind = max(0, time.Until(c.newest))
	if c.behind >= time.Second {
		log.Warnw("the clock is behind the last run: tags of that time keep their age", "dur", c.behind.Round(time.Second))
	}
	return c
}

// restored converts a saved time to this run's clock. If the clock is behind, the newest saved
// time becomes the start of this process.
func (c lateClock) restored(at time.Time) time.Time {
	if c.behind == 0 {
		return at
	}
	now := time.Now() // a sum with it has a monotonic reading, so that its age stays right when the clock is set
	return now.Add(at.Sub(now) - c.behind)
}

// toSave returns a time as the next run needs it.
func (c lateClock) toSave(at time.Time) time.Time {
	if at = at.Round(0).UTC(); at.Before(c.newest) { // the clock was not right yet
		return at.Add(c.behind)
	}
	return at
}

// changeTimes replaces the times in s by what convert returns.
func changeTimes(s names.Saved, convert func(time.Time) time.Time) {
	for i := range s.Records {
		r := &s.Records[i]
		times := []*time.Time{&r.At, &r.PublicAt, &r.LostAt, &r.Labelled, &r.Migrated}
		if r.Old != nil {
			times = append(times, &r.Old.Given)
			for j := range r.Old.Earlier {
				m := &r.Old.Earlier[j]
				times = append(times, &m.At, &m.PublicAt, &m.LostAt)
			}
		}
		for _, at := range times {
			if !at.IsZero() {
				*at = convert(*at)
			}
		}
	}
	for key, at := range s.Refusals {
		s.Refusals[key] = convert(at)
	}
}
