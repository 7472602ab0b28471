// Package sleep has a sleep that ends early when its context does.
package sleep

import (
	"context"
	"time"
)

// For waits for d. It returns false if ctx ends before that.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
