package grants

import (
	"time"

	"github.com/meshd-project/meshd/mirror/internal/salted"
)

// Hash stands for a name or for credentials.
type Hash = salted.Hash

// Entry has the registry's last responses about one name. Times only grow, so entries can be merged
// in any order.
type Entry struct {
	Allowed time.Time `json:"allowed,omitzero"`
	Refused time.Time `json:"refused,omitzero"`
	// RefusedHere is a refusal that may have been meant for this node's address. It is not shared.
	RefusedHere time.Time `json:"-"`
}

// LastRefusal returns the last refusal that counts on this node.
func (e Entry) LastRefusal() time.Time { return later(e.Refused, e.RefusedHere) }

func (e Entry) newest() time.Time { return later(e.Allowed, e.LastRefusal()) }

func (e Entry) refusals() Entry {
	e.Allowed = time.Time{}
	return e
}

const timesPerEntry = 3

// times returns the fields in the order in which the file has them.
func (e *Entry) times() [timesPerEntry]*time.Time {
	return [...]*time.Time{&e.Allowed, &e.Refused, &e.RefusedHere}
}

func (e Entry) merge(other Entry) Entry {
	for i, at := range e.times() {
		*at = later(*at, *other.times()[i])
	}
	return e
}

// moved converts the entry's times to another clock. from and to are the same moment by the old
// and the new clock. The new times share the monotonic reading of to, so setting the clock keeps
// their order.
func (e Entry) moved(from, to time.Time) Entry {
	for _, at := range e.times() {
		if !at.IsZero() {
			*at = to.Add(at.Sub(from))
		}
	}
	return e
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
