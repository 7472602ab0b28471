package dataport

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// clockPath is a path that the data port does not serve. A peer answers with an error, and the
// Date header of the error has the peer's time.
const clockPath = "/clock"

// Clock asks a member for the time, and returns how far its clock is ahead of this node's. The
// result is exact to about a second.
func (p *Port) Clock(ctx context.Context, id peer.ID) (ahead time.Duration, err error) {
	sent := time.Now()
	resp, err := p.do(ctx, "https", id, 0, clockPath, nil, nil)
	if err != nil {
		return 0, err
	}
	received := time.Now()
	Discard(resp)
	date, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return 0, fmt.Errorf("time of %s: %w", id, err)
	}
	return clockAhead(date, sent, received), nil
}

// clockAhead returns how far another clock is ahead of this node's. That clock showed date at some
// moment between sent and received. date has whole seconds, rounded down. The result is 0 if the
// clocks may agree.
func clockAhead(date, sent, received time.Time) time.Duration {
	// Without the monotonic part of sent and received, Sub compares what the clocks show.
	least, most := date.Sub(received.Round(0)), date.Add(time.Second).Sub(sent.Round(0))
	switch {
	case least > 0:
		return least
	case most < 0:
		return most
	}
	return 0
}
