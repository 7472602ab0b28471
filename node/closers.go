package node

import (
	"errors"
	"slices"
)

// closers closes what the constructors of the parts have opened. A constructor adds each thing as
// soon as it is open, so it has nothing to undo if it fails later.
type closers struct{ funcs []func() error }

func (c *closers) add(f func() error) { c.funcs = append(c.funcs, f) }

// addStop is add for a function that cannot fail.
func (c *closers) addStop(stop func()) { c.add(func() error { stop(); return nil }) }

// close calls the functions, the last one first, and forgets them.
func (c *closers) close() error {
	var errs []error
	for _, f := range slices.Backward(c.funcs) {
		errs = append(errs, f())
	}
	c.funcs = nil
	return errors.Join(errs...)
}
