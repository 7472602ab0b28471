package mirror

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/internal/overdue"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/outcome"
	"github.com/meshd-project/meshd/mirror/send"
)

// serveBlob answers GET and HEAD of a blob.
func (m *Mirror) serveBlob(w http.ResponseWriter, r *http.Request, rq request) error {
	d := &delivery{m: m, r: r, rq: rq}
	if r.Method == http.MethodHead {
		head := m.names.HeadBlob
		if isPushCheck(r, rq) {
			head = m.names.HeadBlobForPush
		}
		g, err := head(r.Context(), rq.caller, rq.digest)
		if err != nil {
			return err
		}
		m.noteAccepted(rq)
		size, ok := m.content.Stat(rq.Ref, rq.digest)
		if !ok {
			size = g.Size() // as the registry told it
		}
		return d.answer(size).Send(w, r)
	}
	began, served := time.Now(), false // served stays false if the connection is cut
	d.followed = m.prefetcher.follow(r, rq)
	defer func() { d.followed.end(served) }()
	access, err := m.allowBlob(r, rq)
	if err != nil {
		return err
	}
	m.noteAccepted(rq)
	m.bypasses.blobAllowed(blobIn{rq.Ref, rq.digest})
	if err := d.lateError(); err != nil {
		return err
	}
	err = d.respond(w, began, access)
	served = err == nil
	if served && d.response.HasBody() {
		m.stats.add(&m.stats.BlobPulls, 1)
	}
	return err
}

// respond sends the blob for a request that arrived at the time began. If the blob does not begin
// in time, it fails the request so that the client tries its next source (failover.go).
func (d *delivery) respond(w http.ResponseWriter, began time.Time, access names.BlobAccess) error {
	ctx, cancel := context.WithCancelCause(d.r.Context())
	defer cancel(nil)
	d.r = d.r.WithContext(ctx)
	d.response = d.answer(-1).Prepare(w, d.r)
	if !d.response.HasBody() {
		return d.response.End(nil)
	}
	d.scheduleHeader(began, access)
	d.failover = d.scheduleFailover(began, cancel)
	defer d.failover.Stop()
	defer d.leaveQueue()
	err := access.Read(ctx, d)
	if err != nil && errors.Is(context.Cause(ctx), errFailover) {
		err = errFailover
	}
	return d.response.End(err)
}

// allowBlob returns the client's permission for the blob or the range that its GET asks for.
func (m *Mirror) allowBlob(r *http.Request, rq request) (names.BlobAccess, error) {
	if r.Header.Get("Range") == "" {
		return m.names.AllowBlob(r.Context(), rq.caller, rq.digest)
	}
	return m.names.AllowRange(r.Context(), rq.caller, rq.digest)
}

// delivery brings a blob to a client. It implements [names.BlobReader].
type delivery struct {
	m  *Mirror
	r  *http.Request
	rq request

	response *send.Response
	followed partRequest
	sent     int64          // bytes that the client has got
	failover *overdue.Timer // see scheduleFailover
	leave    func()         // gives up the blob's place in the queue; nil until awaitTurn
}

// answer describes the response for a blob of some size, which may be -1.
func (d *delivery) answer(size int64) send.Answer {
	return send.Answer{
		Tag: d.rq.digest.String(), Size: size, Parts: true, WriteTimeout: d.m.cfg.WriteTimeout,
		Header: http.Header{"Content-Type": {oci.TypeUnknown}, "Docker-Content-Digest": {d.rq.digest.String()}},
		Sent: func(n int64) {
			if d.sent == 0 {
				d.failover.Stop()
			}
			d.sent += n
			d.m.stats.add(&d.m.stats.BlobBytes, n)
		},
		Cut: d.cut,
	}
}

// HasPublicCopy implements [names.BlobReader].
func (d *delivery) HasPublicCopy() bool {
	_, ok := d.m.content.Stat(d.rq.Ref, d.rq.digest)
	return ok
}

// Open implements [names.BlobReader].
func (d *delivery) Open(q fetch.Request) (send.Content, error) {
	if !q.From.Has(fetch.Direct) {
		d.failover.Stop() // other nodes stand in for a registry that is down or refuses the client
	}
	q.Position = d.m.positions.of(blobIn{d.rq.Ref, d.rq.digest})
	if q.Size < 0 && d.r.Header.Get("Range") != "" {
		// A saved grant has no size, and without one a range would wait for the whole blob.
		q.Size = d.m.content.SizeFromRanges(q)
	}
	q.Ranges = wantedRanges(d.r.Header, q.Digest, q.Size)
	if d.rq.client != hostmirrors.NoRuntime {
		q.From |= fetch.HostMirrors // the client would ask them by itself
	}
	if err := d.awaitTurn(q); err != nil {
		return nil, err
	}
	d.followed.allowed() // only now is it known whether the repository is public
	blob, err := d.m.content.Open(d.r.Context(), content.Read{
		Request:          q,
		OpenEnded:        isOpenRange(d.r.Header.Get("Range")),
		Origin:           d.m.origin.Blobs,
		IsOriginDown:     func() bool { return d.m.names.Away(d.rq.Ref) },
		FirstByteTimeout: min(d.m.cfg.FirstByteTimeout, clientPatience(d.r)),
		StallTimeout:     min(d.m.cfg.StallTimeout, clientPatience(d.r)),
	})
	if err != nil {
		return nil, fmt.Errorf("open blob %s: %w", q.Digest, blobError(err))
	}
	d.followed.opened()
	return blob, nil
}

// Send implements [names.BlobReader].
func (d *delivery) Send(blob send.Content) (int64, error) {
	err := d.response.Send(blob)
	return d.sent, blobError(err)
}

// clientPatience returns how long a client may wait for a mesh that has failed. CRI-O 1.30 to 1.32
// cancel a pull after 10 s without progress.
func clientPatience(r *http.Request) time.Duration {
	if isCRIO(r) {
		return 6 * time.Second
	}
	return time.Hour
}

func isCRIO(r *http.Request) bool { return strings.HasPrefix(r.UserAgent(), "cri-o/") }

// wantedRanges returns the ranges that a request asks for, or nil if it asks for the whole blob. size
// is the expected size of the blob, which may be wrong or unknown.
func wantedRanges(h http.Header, d digest.Digest, size int64) []byterange.Span {
	spans, err := byterange.ParseAll(byterange.Header(h, etag(d)), size)
	if err != nil || len(spans) == 0 || spans[0].Len == size {
		return nil
	}
	return spans
}

// isOpenRange reports whether a valid Range header has a single range without a last byte.
func isOpenRange(header string) bool {
	return strings.HasSuffix(header, "-") && !strings.Contains(header, ",")
}

// cut notes why the client gets only a part of the blob.
func (d *delivery) cut(err error) {
	d.m.stats.add(&d.m.stats.Aborted, 1)
	o := outcome.Of(d.r.Context())
	o.Problem = problemOf(err, d.rq).text(d.rq)
	hungUp := d.r.Context().Err() != nil && !errors.Is(err, errFailover)
	o.Left = hungUp || errors.Is(err, send.ErrClient)
	if o.Left {
		log.Debugw("client left during a blob", "blob", d.rq.digest, "ref", d.rq.Ref.String(), "bytes", d.sent, "err", err)
		return
	}
	d.keepLateError(err)
	log.Warnw("blob aborted", "blob", d.rq.digest, "ref", d.rq.Ref.String(), "origin", d.rq.Ref.Registry, "bytes", d.sent, "err", err)
}
