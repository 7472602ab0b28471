package history

import (
	"time"

	"github.com/meshd-project/meshd/mirror/outcome"
)

// maxCounted is how many layers or files of a pull count for its size.
const maxCounted = 1 << 17

// addSize adds bytes that a request got to the size of the pull. No layer or file counts for more than
// its own size, because clients repeat requests, and several of them may share one pull.
func (c *current) addSize(o *outcome.Outcome, bytes int64) {
	bytes = min(bytes, o.Size-c.counted[o.Part])
	if !o.Content || bytes <= 0 || len(c.counted) >= maxCounted {
		return
	}
	if c.counted == nil {
		c.counted = make(map[string]int64)
	}
	c.counted[o.Part] += bytes
	c.Size += bytes
}

// Largest returns the size of the largest pull since a time, 0 if there was none.
func (p *Pulls) Largest(since time.Time) (size int64) {
	for _, s := range p.Since(since) {
		size = max(size, s.Size)
	}
	return size
}
