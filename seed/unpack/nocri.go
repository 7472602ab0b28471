//go:build lean

package unpack

import (
	"context"
	"fmt"
)

// contentDirectory cannot ask containerd in a lean build.
func contentDirectory(context.Context, string) string { return "" }

// newCRI fails: a lean build (make demo) does without the libraries for it.
func newCRI(string) (client, error) {
	return nil, fmt.Errorf("%w: this is a lean build of meshd, use make build", ErrUnavailable)
}
