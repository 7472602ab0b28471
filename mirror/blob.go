package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/outcome"
	"github.com/meshd-project/meshd/mirror/send"
)

// serveBlob answers GET and HEAD of a blob.
func (m *Mirror) serveBlob(w http.ResponseWriter, r *http.Request, rq request) error {
	d := &delivery{m: m, r: r, rq: rq}
	if r.Method == http.MethodHead {
		g, err := m.names.HeadBlob(r.Context(), rq.caller, rq.digest)
		if err != nil {
			return err
		}
		size, ok := m.blobs().Stat(rq.digest)
		if !ok {
			size = g.Size() // as the registry told it
		}
		return d.answer(size).Send(w, r)
	}
	began, served := time.Now(), false // served stays false if the connection is cut
	d.followed = m.prefetcher.follow(r, rq)
	defer func() { d.followed.end(served) }()
	g, err := m.allowBlob(r, rq)
	if err != nil {
		return err
	}
	m.bypasses.blobAllowed(blobIn{rq.Ref, rq.digest})
	if err := d.lateError(); err != nil {
		return err
	}
	err = d.respond(w, began, g)
	if served = err == nil; served && d.Blob != nil {
		m.stats.add(&m.stats.BlobPulls, 1)
	}
	return err
}

// respond sends the blob for a request that arrived at the time began, or hands the request over.
func (d *delivery) respond(w http.ResponseWriter, began time.Time, g names.Grant) error {
	ctx, cancel := context.WithCancelCause(d.r.Context())
	defer cancel(nil)
	d.r = d.r.WithContext(ctx)
	d.response = d.answer(-1).Prepare(w, d.r)
	d.scheduleHeader(began, g)
	d.stopHandover = d.scheduleHandover(began, cancel)
	defer d.stopHandover()
	err := d.trySources(g)
	if err != nil && errors.Is(context.Cause(ctx), errHandover) {
		err = errHandover
	}
	return d.response.End(err)
}

// trySources sends the blob from the mesh or, if that delivers no byte, from the registry.
func (d *delivery) trySources(g names.Grant) error {
	fromMesh := func() (Blob, error) { return d.openMesh(g) }
	err := d.send(fromMesh)
	if oci.IsRefusal(err) && d.sent == 0 {
		d.m.names.FetchRefused(d.r.Context(), d.want.Want)
		if d.rq.Auth != "" && !d.want.IsPrivate() { // the blob may have turned private
			err = d.send(fromMesh)
		}
	}
	if d.sent == 0 && d.m.registryMayHelp(d.r, d.rq.Ref, err) {
		passedOn := d.isPassedOn(err)
		if err = d.sendFromRegistry(err); passedOn && d.meshMayHelp(err) {
			d.direct, d.registryFailed = false, true
			err = d.send(fromMesh)
		}
	}
	return err
}

// allowBlob returns the grant by which the client may have what it asks for by a GET.
func (m *Mirror) allowBlob(r *http.Request, rq request) (names.Grant, error) {
	if r.Header.Get("Range") == "" {
		return m.names.AllowBlob(r.Context(), rq.caller, rq.digest)
	}
	return m.names.AllowRange(r.Context(), rq.caller, rq.digest)
}

// delivery brings a blob to a client: from the mesh, and from the registry what the mesh does not
// deliver. It implements [send.Content].
type delivery struct {
	m  *Mirror
	r  *http.Request
	rq request

	response *send.Response
	followed partRequest
	want     BlobWant
	Blob               // nil until it is open
	direct   bool      // Blob is read from the registry
	deadline time.Time // for the first byte
	sent     int64     // bytes that the client has got

	stopHandover   func() // see scheduleHandover
	registryFailed bool   // the range was left to the registry, which did not send it
}

// send answers with the blob that open returns.
func (d *delivery) send(open func() (Blob, error)) error {
	return d.response.Try(func(int64, int64) (_ send.Content, err error) {
		d.Blob, err = open()
		return d, err
	})
}

// answer describes the response for a blob of some size, which may be -1.
func (d *delivery) answer(size int64) send.Answer {
	return send.Answer{
		Tag: d.rq.digest.String(), Size: size, Parts: true, WriteTimeout: d.m.cfg.WriteTimeout,
		Header: http.Header{"Content-Type": {oci.TypeUnknown}, "Docker-Content-Digest": {d.rq.digest.String()}},
		Sent: func(n int64) {
			if d.sent == 0 {
				d.stopHandover()
			}
			d.sent += n
			d.m.stats.add(&d.m.stats.BlobBytes, n)
		},
		Cut: d.cut,
	}
}

// openMesh opens the blob in the mesh. The client may read it by the grant g.
func (d *delivery) openMesh(g names.Grant) (Blob, error) {
	ctx, rq := d.r.Context(), d.rq
	d.want = BlobWant{Want: d.m.names.WantFor(ctx, rq.Ref, rq.digest, g)}
	if d.want.FromPeers || d.want.Registry == "" {
		d.stopHandover() // other nodes stand in for a registry that is down or refuses the client
	}
	size := d.want.Size
	d.followed.allowed() // only now is it known whether the repository is public
	if d.want.Ranges = wantedRanges(d.r.Header, rq.digest, size); d.want.Ranges != nil {
		d.want.Off, d.want.Len = d.want.Ranges[0].Off, d.want.Ranges[0].Len
	}
	d.want.ToEnd = d.want.Len > 0 && isOpenRange(d.r.Header.Get("Range"))
	d.deadline = time.Now().Add(min(d.m.cfg.FirstByteTimeout, clientPatience(d.r)))
	d.want.RegistryAway, d.want.ListsMirrors = d.registryFailed || d.m.names.Away(rq.Ref), rq.client != hostmirrors.NoRuntime
	blob, err := d.awaitOpen(ctx)
	if errors.Is(err, oci.ErrCorrupt) && size >= 0 {
		// The size was only a hint. The manifest may be wrong, or just that one response.
		d.want.Size, d.want.Off, d.want.Len, d.want.Ranges = -1, 0, 0, nil
		if blob, err = d.awaitOpen(ctx); err != nil || blob.Size() != size {
			d.m.names.ForgetSize(rq.asked(), g)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open blob %s: %w", rq.digest, err)
	}
	d.followed.opened()
	if err := d.m.confirm(ctx, rq.caller, d.want, g); err != nil {
		return d.openPublicCopy(ctx, errors.Join(err, blob.Close()))
	}
	return blob, nil
}

// openPublicCopy is called if the registry has not confirmed a private blob, because of cause. In an
// outage, a public copy at peers needs no confirmation.
func (d *delivery) openPublicCopy(ctx context.Context, cause error) (Blob, error) {
	if !d.want.OrPublic || !oci.IsOutage(cause) {
		return nil, cause
	}
	private := d.want
	d.want.Want = names.Want{Digest: private.Digest, Size: private.Size}
	blob, err := d.awaitOpen(ctx)
	if err != nil {
		d.want = private
		return nil, cause
	}
	return blob, nil
}

// awaitOpen opens d.want in the mesh, unless that stalls.
func (d *delivery) awaitOpen(ctx context.Context) (blob Blob, err error) {
	err = d.watchdog().watch(ctx, nil, func(ctx context.Context, _ io.Writer) error {
		blob, err = d.m.blobs().Open(ctx, d.want)
		return err
	})
	return blob, err
}

// watchdog returns how long the next bytes may take. The mesh gets more time while it expects them:
// it decides by itself when to read from the registry, and does so once for all hosts.
func (d *delivery) watchdog() watchdog {
	next := min(d.m.cfg.StallTimeout, clientPatience(d.r))
	dog, want := watchdog{first: next, next: next}, d.want
	if d.sent == 0 {
		dog.first = max(time.Until(d.deadline), recheckTime)
	}
	if !d.direct {
		dog.expects = func(ctx context.Context) bool {
			want := want
			want.RegistryAway = d.m.names.Away(d.rq.Ref)
			return d.m.blobs().Expects(ctx, want)
		}
	}
	return dog
}

// clientPatience is how long a client may wait for a mesh that has failed.
// CRI-O 1.30 to 1.32 cancel a pull after 10 s without any.
func clientPatience(r *http.Request) time.Duration {
	if strings.HasPrefix(r.UserAgent(), "cri-o/") {
		return 6 * time.Second
	}
	return time.Hour
}

// confirm makes sure that the caller's repository has the wanted blob, if that is private.
func (m *Mirror) confirm(ctx context.Context, c caller, want BlobWant, g names.Grant) error {
	if _, public := m.blobs().Stat(want.Digest); want.Authorization == "" || public {
		return nil
	}
	return m.names.ConfirmBlob(ctx, c, want.Digest, g)
}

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

// WriteRange implements [send.Content]. If the mesh fails after the first byte, the registry sends
// the rest.
func (d *delivery) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	if n == 0 {
		return nil
	}
	before := d.sent
	err := d.watchdog().watch(ctx, w, func(ctx context.Context, w io.Writer) error { return d.Blob.WriteRange(ctx, w, off, n) })
	switch sent := d.sent - before; {
	case d.direct, d.sent == 0, sent == n, !d.m.registryMayHelp(d.r, d.rq.Ref, err):
		return err
	default:
		d.logFallback(err)("blob failed midway, reading the rest from the registry", "blob", d.rq.digest, "ref", d.rq.Ref.String(), "origin", d.rq.Ref.Registry, "bytes", sent, "err", err)
		return d.finishFromRegistry(ctx, w, off, n, sent)
	}
}

// cut notes why the client gets only a part of the blob.
func (d *delivery) cut(err error) {
	d.m.stats.add(&d.m.stats.Aborted, 1)
	o := outcome.Of(d.r.Context())
	o.Problem = problemOf(err, d.rq).text(d.rq)
	hungUp := d.r.Context().Err() != nil && !errors.Is(err, errHandover)
	o.Left = hungUp || errors.Is(err, send.ErrClient)
	if o.Left {
		log.Debugw("client left during a blob", "blob", d.rq.digest, "ref", d.rq.Ref.String(), "bytes", d.sent, "err", err)
		return
	}
	d.keepLateError(err)
	log.Warnw("blob aborted", "blob", d.rq.digest, "ref", d.rq.Ref.String(), "origin", d.rq.Ref.Registry, "bytes", d.sent, "err", err)
}
