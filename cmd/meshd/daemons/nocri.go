//go:build lean

package daemons

import "context"

// CRI is the socket of containerd or CRI-O. A lean build (make demo) leaves out the libraries for
// it.
type CRI string

// Check returns ErrLean.
func (CRI) Check(context.Context) error { return ErrLean }

// Pull returns ErrLean.
func (CRI) Pull(context.Context, string, Login) error { return ErrLean }
