package sockets

import (
	"context"
	"errors"
	"net"
	"time"
)

// First calls open for 0 to n-1, each when the one before has failed or taken delay. It
// returns the first connection and its number, and closes any others.
func First(ctx context.Context, n int, delay time.Duration, open func(context.Context, int) (net.Conn, error)) (net.Conn, int, error) {
	type result struct {
		conn net.Conn
		i    int
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, decided := make(chan result), make(chan struct{})
	defer close(decided)
	try := func(i int) {
		c, err := open(ctx, i)
		select {
		case results <- result{c, i, err}:
		case <-decided:
			if err == nil {
				_ = c.Close()
			}
		}
	}
	var errs []error
	for begun := 0; len(errs) < n; {
		var next <-chan time.Time
		if begun < n {
			go try(begun)
			begun, next = begun+1, time.After(delay)
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.conn, r.i, nil
			}
			errs = append(errs, r.err)
		case <-next:
		}
	}
	return nil, 0, errors.Join(errs...)
}
