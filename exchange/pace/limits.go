package pace

// Limits holds the limiters of a node. The fields do not change after the start, only their rates
// do. A nil field has no limit.
type Limits struct {
	Download *Limiter // everything received from peers and origins, with control messages
	Upload   *Limiter // everything sent to peers, with control messages
	Origin   *Limiter // blob bytes received from origins; they count as Download too
	Zone     *Budget  // blob bytes that the whole zone receives from outside
}

// NewLimits returns limits in bytes a second; 0: no limit.
func NewLimits(download, upload, origin, zone int64) *Limits {
	return &Limits{Download: New(download), Upload: New(upload), Origin: New(origin), Zone: NewBudget(zone)}
}
