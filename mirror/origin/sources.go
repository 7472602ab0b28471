package origin

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

const (
	// sourceHeadStart is how long a request with a digest waits for one source before the next
	// source is asked too. The first request goes on: a cache may have to fetch the content first,
	// and the other sources may be out of reach.
	sourceHeadStart = 2 * time.Second
	// tagTimeout is the head start for a tag or a list. It is longer, because the next source may
	// give a different response. The registry counts as down after 27 s of silence, so the next
	// source has to respond by then.
	tagTimeout = 24 * time.Second
	// downCheckInterval is how often a request for a tag or a list checks whether its mirror is down.
	downCheckInterval = 500 * time.Millisecond
	// refusalPatience is how long a request that the registry has refused still waits for mirrors,
	// which may have the content all the same. A patient request waits as long as its caller
	// instead, unless it asks the registry first or has credentials. Content that a mirror has
	// counts as public, so it would be requested without credentials.
	refusalPatience = 3 * time.Second
)

// ErrFromMirror marks an error from a mirror of the host. Such a response is valid only for the
// runtime in Request.Runtime.
var ErrFromMirror = errors.New("from a mirror of this host")

// source is the registry or one of its mirrors, for one request.
type source struct {
	q      *query  // as this source gets it
	mirror *mirror // nil for the registry
	behind bool    // it is a mirror that is asked after the registry
	// final404 means that its 404 ends the request. If a mirror lacks the tag that lists referrers,
	// Docker does not ask the registry either.
	final404 bool

	cancel context.CancelFunc // ends the request; nil unless that is running
}

// send sends q to the sources of its registry, and returns the first response that delivers.
func (c *Client) send(ctx context.Context, q *query) (*answer, error) {
	sources := c.sourcesOf(q)
	if len(sources) == 1 && sources[0].mirror == nil {
		return c.sendToAddresses(ctx, q)
	}
	won, a, err := c.race(ctx, q, sources)
	if err == nil && won.mirror != nil && !won.behind {
		c.watchBody(ctx, q, a)
	}
	return a, err
}

// sourcesOf returns the sources for q in the order in which they are asked: the mirrors, the
// registry, and then the mirrors that are failing.
func (c *Client) sourcesOf(q *query) []*source {
	var first, last []*source
	for _, s := range slices.Concat(c.hostSources(q), configuredSources(q)) {
		switch {
		case s.mirror.isSelf():
		case s.q.replacesRegistry:
			return slices.Concat(first, []*source{s}, last)
		case q.registryFirst, s.mirror.isFailing(q):
			s.behind, last = true, append(last, s)
		default:
			first = append(first, s)
		}
	}
	if q.registryFirst {
		slices.Reverse(last) // the first mirror that has the blob may have a damaged copy
	}
	slices.SortStableFunc(last, func(a, b *source) int { return a.mirror.failedAt(q).Compare(b.mirror.failedAt(q)) })
	own := *q // the caller may change q while a request that has lost is still ending
	own.header = q.header.Clone()
	return slices.Concat(first, []*source{{q: &own}}, last)
}

// isRegistry reports whether s is the registry, or stands in for it.
func (s *source) isRegistry() bool { return s.mirror == nil || s.q.replacesRegistry }

// sourceRace is one request to several sources. It belongs to the goroutine of Client.race. Other
// goroutines use only its channels and the field connecting.
type sourceRace struct {
	c       *Client
	q       *query
	sources []*source
	started int       // the number of sources that have got the request
	askedAt time.Time // when the latest of them got it

	results    chan sourceResult
	over       chan struct{} // closed when nobody reads results any more
	unreached  chan struct{} // signals that there is no connection to the registry; see WhenUnreached
	connecting atomic.Bool   // the request to the registry waits for a connection
	next       *time.Ticker  // ticks when the head start of the latest source may be over

	err         error            // of the registry
	giveUp      <-chan time.Time // set after a refusal by the registry
	noRoute     bool             // unreached has signalled
	tellNoRoute func()           // the caller's function for WhenUnreached; may be nil
}

type sourceResult struct {
	from *source
	result
}

// race asks one source after the other, each when the one before has failed or has used up its head
// start. The first response that delivers wins. If none does, the error is the registry's.
func (c *Client) race(ctx context.Context, q *query, sources []*source) (*source, *answer, error) {
	r := &sourceRace{
		c: c, q: q, sources: sources, next: time.NewTicker(sourceHeadStart),
		results: make(chan sourceResult), over: make(chan struct{}), unreached: make(chan struct{}, 1),
	}
	r.tellNoRoute, _ = ctx.Value(unreachedKey{}).(func())
	defer r.end()
	for r.askNext(ctx); slices.ContainsFunc(sources, (*source).running); r.reportNoRoute() {
		select {
		case got := <-r.results:
			if got.err == nil {
				r.win(got)
				return got.from, got.a, nil
			}
			if ctx.Err() != nil {
				return nil, nil, networkError(ctx.Err(), q, nil, got.err)
			}
			if got.from.final404 && errors.Is(got.err, oci.ErrNotFound) {
				return nil, nil, fmt.Errorf("%w: %w", ErrFromMirror, got.err)
			}
			r.fail(ctx, got)
		case <-r.next.C:
			if r.started < len(sources) && r.headStartIsOver() {
				r.askNext(ctx)
			}
		case <-r.unreached:
			r.noRoute = true
			if !q.registryFirst && r.sources[r.started-1].isRegistry() {
				r.askNext(ctx)
			}
		case <-r.giveUp:
			r.blameRunning(r.sources)
			return nil, nil, r.err
		}
	}
	return nil, nil, r.err
}

func (s *source) running() bool { return s.cancel != nil }

// headStartIsOver decides at a tick whether the next source is asked. With query.registryFirst, the
// registry's head start lasts as long as it has a connection.
func (r *sourceRace) headStartIsOver() bool {
	latest := r.sources[r.started-1]
	switch {
	case latest.mirror == nil:
		return !r.q.registryFirst || r.connecting.Load()
	case r.q.hasDigest():
		return true
	}
	return !latest.mirror.keepWaiting(r.q, time.Since(r.askedAt))
}

// askNext sends the request to the next source, if there is one.
func (r *sourceRace) askNext(ctx context.Context) {
	if r.started == len(r.sources) {
		return
	}
	s := r.sources[r.started]
	r.started++
	if r.giveUp != nil && s.mirror.pulse.Err() != nil { // a refusal does not wait for a mirror that is down
		r.askNext(ctx)
		return
	}
	r.askedAt = time.Now()
	if r.q.hasDigest() {
		r.next.Reset(sourceHeadStart)
	} else {
		r.next.Reset(downCheckInterval)
	}
	ctx, s.cancel = context.WithCancel(WhenUnreached(ctx, func() {
		if s.isRegistry() {
			r.noteUnreached()
		}
	}))
	go func() {
		got := sourceResult{from: s}
		if s.mirror == nil {
			got.a, got.err = r.c.sendToAddresses(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
				GetConn: func(string) { r.connecting.Store(true) },
				GotConn: func(httptrace.GotConnInfo) { r.connecting.Store(false) },
			}), s.q)
		} else {
			got.a, got.err = r.c.sendToMirror(ctx, s.q, s.mirror)
		}
		select {
		case r.results <- got:
		case <-r.over:
			if got.err == nil {
				got.a.abandon()
			}
		}
	}()
}

// noteUnreached may be called from any goroutine.
func (r *sourceRace) noteUnreached() {
	select {
	case r.unreached <- struct{}{}:
	default:
	}
}

// win is called with the response that has won. It notes which mirrors were too slow, and makes
// the response responsible for cancelling the winner's request.
func (r *sourceRace) win(got sourceResult) {
	s := got.from
	r.blameRunning(r.sources[:slices.Index(r.sources, s)])
	if s.behind && !r.q.registryFirst {
		s.mirror.forgive(r.q) // the sources before it are worse
	}
	endBody, endRequest := got.a.cancel, s.cancel
	got.a.cancel, s.cancel = func(cause error) {
		endBody(cause)
		endRequest()
	}, nil
}

// fail handles the error of a source, and asks the next source if no later one has been asked.
func (r *sourceRace) fail(ctx context.Context, got sourceResult) {
	s := got.from
	s.cancel()
	s.cancel = nil
	if s.isRegistry() {
		r.err = got.err
		switch {
		case !deniesContent(got.err):
		case !r.q.hasDigest():
			r.giveUp = time.After(0) // the mirrors have had their time
		case !r.q.isPatient(), r.q.registryFirst, r.q.cred.header != "":
			r.giveUp = time.After(refusalPatience)
		}
	}
	if s == r.sources[r.started-1] {
		r.askNext(ctx)
	}
}

// deniesContent reports whether a registry has responded that it does not give the content.
func deniesContent(err error) bool {
	return errors.Is(err, oci.ErrUnauthorized) || errors.Is(err, oci.ErrDenied) || errors.Is(err, oci.ErrNotFound)
}

// blameRunning records a timeout for each mirror among sources that has not responded yet.
func (r *sourceRace) blameRunning(sources []*source) {
	for _, s := range sources {
		if s.running() && s.mirror != nil {
			s.mirror.fail(r.q, s.q.fail(ErrTimeout))
		}
	}
}

// reportNoRoute tells the caller that there is no connection to the registry, unless a mirror may
// still deliver.
func (r *sourceRace) reportNoRoute() {
	mayDeliver := func(s *source) bool { return s.running() && !s.isRegistry() && s.mirror.pulse.Err() == nil }
	if r.noRoute && r.tellNoRoute != nil && r.started == len(r.sources) && !slices.ContainsFunc(r.sources, mayDeliver) {
		r.tellNoRoute()
		r.tellNoRoute = nil
	}
}

// end cancels the requests that have lost.
func (r *sourceRace) end() {
	close(r.over)
	r.next.Stop()
	for _, s := range r.sources {
		if s.running() {
			s.cancel()
		}
	}
}
