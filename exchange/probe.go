package exchange

import (
	"context"
	"net/http/httptrace"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

// probeTimeout is how long a probe may take.
const probeTimeout = 15 * time.Second

// probe measures the round trip to an origin or checks the access to a blob, and tells the core the
// outcome.
func (rs *originReads) probe(ctx context.Context, a swarm.ProbeOrigin) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if a.Access {
		rs.post(swarm.OriginProbed{Digest: a.Digest, Origin: a.Origin, Access: true, Failure: rs.checkAccess(ctx, a)})
		return
	}
	rtt, err := rs.timeAnswer(ctx, a)
	log.Debugw("origin probed", "blob", a.Digest, "origin", a.Origin.Registry, "rtt", rtt, "err", err)
	rs.post(swarm.OriginProbed{Digest: a.Digest, Origin: a.Origin, RTT: rtt})
}

// checkAccess requests the first byte of a blob, and returns the origin's refusal or 0. A HEAD would
// prove nothing, because some registries treat it differently from a GET. Files are not checked,
// because a URL may be good for only one request.
func (rs *originReads) checkAccess(ctx context.Context, a swarm.ProbeOrigin) swarm.OriginErrorKind {
	p := rs.pulls.get(a.Digest)
	if p == nil || p.origins.contentKind() == fetch.File {
		return 0
	}
	ref := p.origins.choose(a.Origin)
	_, local := p.origins.use(ref)
	authorization, err := rs.mayRead(ctx, p, ref)
	if err != nil {
		return 0
	}
	content, err := contentAt(a.Digest, ref)
	if err != nil {
		return 0
	}
	rs.requests.Add(1)
	body, err := rs.origin.Blob(ctx, OriginRequest{
		Ref: ref, Digest: content, Kind: p.origins.contentKind(), Authorization: authorization, N: 1, Probe: true,
	})
	if err == nil {
		_ = body.Close()
		return 0
	}
	log.Infow("origin failed", "blob", a.Digest, "origin", ref.Registry, "err", err)
	kind, _ := rs.classify(err)
	if !dependsOnCredentials(kind) {
		return 0
	}
	if !local {
		err = peersReadError{err}
	}
	if p.origins.failed(a.Digest, ref, kind, err) || p.origins.replaceRefused(ref, authorization) {
		return 0 // another origin or other credentials may work
	}
	return kind
}

// timeAnswer returns the round-trip time to an origin. It takes the shorter of two requests,
// because a server may be slow to answer the first. A response with any status counts.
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

// traceRoundTrips returns a context for HTTP requests, and a function that returns how long the
// last request waited for its response. After authentication and redirects, the last request is the
// one to the server that has the blob.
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
