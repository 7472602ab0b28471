package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	stdhash "hash"
	"io"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/send"
)

// Many clients choose once, at the manifest, whether they pull from the mirror or from the registry
// (podman, skopeo, CRI-O). For them a blob that the mirror does not deliver is a failed pull. So the
// mirror passes it on from the registry if this node's exchange or disk fails, also in the middle of a
// blob. Slow peers and a slow registry are no such failure: see Blobs.Expects.

// registryPatience is how long the registry may take for the first byte of such a blob, provided that it
// answers at /v2/. Some caches get the whole blob first. Without the mirror, containerd waits for 5 min
// and docker without a limit.
const registryPatience = 10 * time.Minute

// registryMayHelp reports whether the registry may still deliver a blob that the mesh has failed to
// deliver with err.
func (m *Mirror) registryMayHelp(r *http.Request, ref oci.Ref, err error) bool {
	switch {
	case err == nil, r.Context().Err() != nil, m.names.Away(ref):
		return false
	case errors.Is(err, errRange), errors.Is(err, oci.ErrCorrupt): // the registry's own answers
		return false
	case errors.Is(err, send.ErrClient), errors.Is(err, ErrWrongBytes):
		return false
	}
	return !oci.IsRefusal(err)
}

// sendFromRegistry sends the blob after the mesh has failed with cause and before the client has
// got anything.
func (d *delivery) sendFromRegistry(cause error) error {
	err := d.send(func() (Blob, error) {
		d.direct, d.deadline = true, time.Now().Add(registryPatience)
		blob, err := d.openRegistry(d.r.Context())
		if err == nil {
			d.logFallback(cause)("the mesh does not deliver a blob, reading it from the registry", "blob", d.rq.digest, "ref", d.rq.Ref.String(), "origin", d.rq.Ref.Registry, "err", cause)
		}
		return blob, err
	})
	if err == nil || d.sent > 0 || oci.IsRefusal(err) || errors.Is(err, errRange) || oci.Status(err) == http.StatusServiceUnavailable {
		return err
	}
	return cause
}

// isPassedOn reports whether the mesh has failed with cause only to leave a range to the registry,
// because it has no room for its pieces.
func (d *delivery) isPassedOn(cause error) bool {
	return d.want.Len > 0 && errors.Is(cause, ErrNoSpace)
}

// meshMayHelp reports whether the mesh may still deliver such a range after the registry has failed with
// err. The mesh tries the registry again, and then takes unverified pieces of peers.
func (d *delivery) meshMayHelp(err error) bool {
	return err != nil && d.sent == 0 && d.r.Context().Err() == nil && !oci.IsRefusal(err) && !errors.Is(err, errRange) && !d.want.RegistryAway
}

// logFallback returns the function that logs a turn to the registry. For ranges that find no room
// in the cache that is the usual way, and happens with each request.
func (d *delivery) logFallback(cause error) func(msg string, keysAndValues ...any) {
	if d.isPassedOn(cause) {
		return log.Debugw
	}
	return log.Warnw
}

func (d *delivery) openRegistry(ctx context.Context) (Blob, error) {
	ctx, cancel := context.WithTimeout(ctx, registryPatience)
	defer cancel()
	return d.m.origin.Blobs.Open(ctx, d.want)
}

// Unchecked is a Blob whose WriteRange may write bytes before it has checked them, as long as it has
// not come to the end of the range.
type Unchecked interface {
	// Unchecked says, after WriteRange has failed, how many of the last bytes that it has written may be
	// wrong. For a whole blob these are all or none. check takes the right bytes from the first of them
	// on, and fails if they differ.
	Unchecked() (n int64, check io.Writer)
}

// finishFromRegistry writes the rest of a part of the blob to the client, which has got the first
// bytes of the part from the mesh.
//
// Peers may have lied about those: the answer must not end as if it were right. So what the mesh has
// not checked is read again and compared, and the last bytes of a whole blob go out only if its digest
// is right.
func (d *delivery) finishFromRegistry(ctx context.Context, w io.Writer, off, n, sent int64) error {
	again, check := int64(0), io.Discard
	if blob, ok := d.Blob.(Unchecked); ok {
		again, check = blob.Unchecked()
	}
	from := off + sent - again
	if n < d.Size() {
		w = io.MultiWriter(check, &restWriter{w, again})
	} else {
		w = io.MultiWriter(check, &lastChecked{&restWriter{w, sent}, d.rq.digest.Algorithm().Hash(), d.rq.digest, n})
		var err error
		if from, err = d.reread(ctx, w, sent); err != nil {
			return err
		}
	}
	blob, err := d.openRegistry(ctx)
	if err != nil {
		return err
	}
	defer blob.Close()
	if blob.Size() != d.Size() {
		return fmt.Errorf("blob %s has %d bytes at the registry, and %d in the mesh", d.rq.digest, blob.Size(), d.Size())
	}
	return watchdog{first: d.m.cfg.StallTimeout, next: d.m.cfg.StallTimeout}.watch(ctx, w, func(ctx context.Context, w io.Writer) error {
		return blob.WriteRange(ctx, w, from, off+n-from)
	})
}

// rereadPatience is how long reread waits for the next bytes. They are on disk, or gone.
const rereadPatience = 10 * time.Second

// reread writes the first n bytes of the blob, which the mesh has delivered before, to w as far as the
// mesh still has them, and returns how many these are. It fails only if they have proved wrong.
func (d *delivery) reread(ctx context.Context, w io.Writer, n int64) (int64, error) {
	if n == 0 {
		return 0, nil
	}
	ctx, enough := context.WithCancel(ctx)
	defer enough()
	first := &firstWriter{Writer: w, left: n, done: enough}
	err := watchdog{first: rereadPatience, next: rereadPatience}.watch(ctx, first, func(ctx context.Context, w io.Writer) error {
		return d.Blob.WriteRange(ctx, w, 0, d.Size()) // of a shorter range, the last byte would be held back
	})
	if first.err != nil || errors.Is(err, oci.ErrCorrupt) || errors.Is(err, ErrWrongBytes) {
		return 0, cmp.Or(first.err, err)
	}
	return n - first.left, nil
}

// firstWriter passes on the first bytes that it gets. Then it calls done, and takes no more.
type firstWriter struct {
	io.Writer
	left int64
	done func()
	err  error // of Writer
}

func (w *firstWriter) Write(p []byte) (n int, err error) {
	n, w.err = w.Writer.Write(p[:min(int64(len(p)), w.left)])
	if w.left -= int64(n); w.left == 0 {
		w.done()
	}
	if w.err == nil && n < len(p) {
		return n, io.ErrShortWrite
	}
	return n, w.err
}

// lastChecked passes the rest of a blob on, but its last bytes only if the digest of the whole is right.
type lastChecked struct {
	io.Writer
	sum    stdhash.Hash // of all bytes before
	digest digest.Digest
	left   int64
}

func (w *lastChecked) Write(p []byte) (int, error) {
	_, _ = w.sum.Write(p)
	if w.left -= int64(len(p)); w.left == 0 && digest.NewDigest(w.digest.Algorithm(), w.sum) != w.digest {
		return 0, ErrWrongBytes
	}
	return w.Writer.Write(p)
}

// restWriter passes bytes on to the client without the first ones, which the client has got.
type restWriter struct {
	io.Writer
	skip int64 // bytes still to be left out
}

func (w *restWriter) Write(p []byte) (int, error) {
	skipped := int(min(w.skip, int64(len(p))))
	w.skip -= int64(skipped)
	if skipped == len(p) {
		return skipped, nil
	}
	n, err := w.Writer.Write(p[skipped:])
	return skipped + n, err
}
