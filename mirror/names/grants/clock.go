package grants

import "time"

// lateClockTime is how long a run waits for a clock that is behind the file to be set. After that
// we trust the clock: the run that wrote the file may have had the wrong one.
const lateClockTime = 24 * time.Hour

// fileClock gives the dates in the file. It is the wall clock, unless that is behind the file at
// the start, as on a host without a battery. Then it goes on from the file's newest date, so that
// the entries do not look old once the wall clock is right.
type fileClock struct {
	wall func() time.Time // has no monotonic reading
	// If the wall clock was behind the file, resumedFrom is the newest date in the file, and
	// resumedAt is when the file was read. Otherwise both are zero.
	resumedFrom, resumedAt time.Time
}

func newFileClock() fileClock {
	return fileClock{wall: func() time.Time { return time.Now().Round(0) }}
}

// resume keeps the clock from starting before the newest date in the file.
func (c *fileClock) resume(newest time.Time) {
	if newest.After(c.wall()) {
		c.resumedFrom = newest
		c.resumedAt = time.Now()
	}
}

// startedLate reports whether the wall clock was behind the file at the start.
func (c *fileClock) startedLate() bool { return !c.resumedAt.IsZero() }

// now returns the current date.
func (c *fileClock) now() time.Time {
	running := time.Since(c.resumedAt)
	if !c.startedLate() || running >= lateClockTime {
		return c.wall()
	}
	return later(c.wall(), c.resumedFrom.Add(running))
}
