package exchange

import (
	"context"
	"net/http/httptrace"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// probeTimeout is how long a probe may take.
const probeTimeout = 15 * time.Second

// probe asks an origin for a blob, measures the round trip, and tells the core the outcome.
func (rs *originReads) probe(ctx context.Context, a swarm.ProbeOrigin) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	rtt, err := rs.timeAnswer(ctx, a)
	log.Debugw("origin probed", "blob", a.Digest, "origin", a.Origin.Registry, "rtt", rtt, "err", err)
	result := swarm.OriginProbed{Digest: a.Digest, Origin: a.Origin, RTT: rtt}
	if err != nil {
		result.Failure, _ = rs.classify(err)
	}
	rs.post(result)
}

// timeAnswer returns the round trip to an origin: the shorter of two, since a server may need long
// for the first. Any answer counts.
func (rs *originReads) timeAnswer(ctx context.Context, a swarm.ProbeOrigin) (rtt time.Duration, err error) {
	authorization, err := rs.mayRead(ctx, rs.pulls.get(a.Digest), a.Origin)
	if err != nil {
		return 0, err
	}
	content, err := contentAt(a.Digest, a.Origin)
	if err != nil || rs.headBlob == nil {
		return 0, err
	}
	for range 2 {
		traced, last := traceRoundTrips(ctx)
		err = rs.headBlob(traced, a.Origin, authorization, content)
		if took := last(); took > 0 && (rtt == 0 || took < rtt) {
			rtt = took
		}
		if err != nil {
			break
		}
	}
	return rtt, err
}

// traceRoundTrips returns a context for HTTP requests, and a function that tells how long the last of
// them waited for its answer: after logins and redirects, that is the one to where the blob is.
func traceRoundTrips(ctx context.Context) (context.Context, func() time.Duration) {
	var mu sync.Mutex
	var sent time.Time
	var took time.Duration
	locked := func(f func()) {
		mu.Lock()
		defer mu.Unlock()
		f()
	}
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:              func(httptrace.GotConnInfo) { locked(func() { sent = time.Now() }) },
		GotFirstResponseByte: func() { locked(func() { took = max(time.Since(sent), 1) }) },
	})
	return ctx, func() (last time.Duration) {
		locked(func() { last = took })
		return last
	}
}
