package exchange

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptrace"
	"sync"
	"time"

	"github.com/meshd-project/meshd/exchange/dataport"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// probeTimeout is how long a probe may take, besides the time for its bytes.
const probeTimeout = 15 * time.Second

// probeOrigin measures the path from an origin, and tells the core the outcome.
func (x *Exchange) probeOrigin(ctx context.Context, a swarm.ProbeOrigin) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout+dataport.TransferTime(int(a.Bytes)))
	defer cancel()
	probe := x.timeBytes
	if a.Bytes == 0 {
		probe = x.timeAnswer
	}
	result := swarm.OriginProbed{Digest: a.Digest, Origin: a.Origin, Bytes: a.Bytes}
	var err error
	result.RTT, result.Took, err = probe(ctx, a)
	log.Debugw("origin probed", "blob", a.Digest, "origin", a.Origin.Registry, "bytes", a.Bytes, "rtt", result.RTT, "dur", result.Took, "err", err)
	x.post(result)
}

// timeAnswer returns the round trip to an origin: the shorter of two, since a server may need long
// for the first. Any answer counts.
func (x *Exchange) timeAnswer(ctx context.Context, a swarm.ProbeOrigin) (rtt, _ time.Duration, err error) {
	authorization, err := x.mayRead(ctx, x.pulls.get(a.Digest), a.Origin)
	if err != nil {
		return 0, 0, err
	}
	content, err := contentAt(a.Digest, a.Origin)
	if err != nil || x.cfg.HeadBlob == nil {
		return 0, 0, err
	}
	for range 2 {
		traced, last := traceRoundTrips(ctx)
		err = x.cfg.HeadBlob(traced, a.Origin, authorization, content)
		if took := last(); took > 0 && (rtt == 0 || took < rtt) {
			rtt = took
		}
		if err != nil {
			break
		}
	}
	return rtt, 0, err
}

// timeBytes returns the round trip to an origin, and how long the first bytes of a blob take after
// that. They count as received in vain.
func (x *Exchange) timeBytes(ctx context.Context, a swarm.ProbeOrigin) (rtt, took time.Duration, err error) {
	p := x.pulls.get(a.Digest)
	if p == nil {
		return 0, 0, errors.New("the pull has ended")
	}
	from := p.origins.choose(a.Origin)
	authorization, err := x.mayRead(ctx, p, from)
	if err != nil {
		return 0, 0, err
	}
	content, err := contentAt(a.Digest, from)
	if err != nil {
		return 0, 0, err
	}
	x.counters.originRequests.Add(1)
	traced, last := traceRoundTrips(ctx)
	body, err := x.origin.Blob(traced, from, authorization, content, 0, a.Bytes)
	if err != nil {
		return 0, 0, err
	}
	defer body.Close()
	began, buf := time.Now(), x.buffers.get(pace.MaxChunk)
	defer x.buffers.put(buf)
	for left := a.Bytes; left > 0; {
		n, _, err := pace.Read(ctx, p.users.class(), body, buf[:min(left, pace.MaxChunk)], x.cfg.Limits.Origin, x.cfg.Limits.Download)
		x.counters.in.origin.Add(int64(n))
		x.counters.reasons.probed.Add(int64(n))
		x.counters.duplicate.Add(int64(n))
		if left -= int64(n); err != nil && (left > 0 || err != io.EOF) {
			return 0, 0, fmt.Errorf("%d bytes before the end: %w", left, err)
		}
	}
	return last(), max(time.Since(began), 1), nil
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
