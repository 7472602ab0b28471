package content

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/internal/verified"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// ErrStall means that a source has sent nothing for too long.
var ErrStall = errors.New("no data in time")

// failure says what an error means for the rest of the plan.
type failure uint8

const (
	// ofSource means that the failure lies with this node or its peers. The next source is tried.
	ofSource failure = iota
	// ofOrigin means that the origin has been tried, and is unavailable. Only the mesh may still help.
	ofOrigin
	// ofURL means that the origin has refused the URL or the credentials. No source helps.
	ofURL
	// ofContent means that the content is wrong or gone. No source helps.
	ofContent
)

// failures classifies the errors of all sources. The first match counts. An error without a row is a
// failure of the source: no room, a damaged disk, a stall, no provider, a node that stops.
var failures = []struct {
	matches func(error) bool
	failure failure
}{
	{is(exchange.ErrRestarted), ofContent}, // the client has got wrong bytes
	{is(exchange.ErrCorruptOrigin), ofContent},
	{is(exchange.ErrSealed), ofContent},
	{is(verified.ErrMismatch), ofContent},
	{is(oci.ErrCorrupt), ofContent},
	{is(byterange.ErrPastEnd), ofContent},
	{is(file.ErrChanged), ofContent},
	{oci.IsRefusal, ofURL},
	{is(file.ErrUnauthorized), ofURL},
	{is(file.ErrNotFound), ofURL},
	{is(file.ErrRefused), ofURL},
	{is(file.ErrThrottled), ofOrigin},
	{is(file.ErrUnreachable), ofOrigin},
	{is(file.ErrTimeout), ofOrigin},
	{is(file.ErrInvalid), ofOrigin},
}

func is(target error) func(error) bool {
	return func(err error) bool { return errors.Is(err, target) }
}

func failureOf(err error) failure {
	for _, row := range failures {
		if row.matches(err) {
			return row.failure
		}
	}
	return ofSource
}

// noteFailure takes the error of the present step. It drops the steps that cannot help, and chooses
// the error that the client gets if no step is left.
func (c *Content) noteFailure(ctx context.Context, err error) {
	kind := failureOf(err)
	switch {
	case ctx.Err() != nil:
		kind = ofContent
	case c.step.via == viaParts: // the registry may only dislike this form of request
		kind = ofSource
	case c.step.via == viaMesh && c.read.Link != nil && kind != ofContent:
		kind = ofSource // the mesh may have used another client's link, which has expired
	}
	switch kind {
	case ofOrigin:
		c.steps = slices.DeleteFunc(c.steps, func(s step) bool { return s.via != viaMesh })
	case ofURL, ofContent:
		c.steps = nil
	}
	if c.step.via == viaMesh {
		c.meshErr = err
	}
	c.err = err
	if kind == ofSource && oci.Status(err) != http.StatusServiceUnavailable { // a 503 says when to return
		c.err = cmp.Or(c.meshErr, err)
	}
}
