package files

import (
	"context"
	"errors"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/send"
	"github.com/meshd-project/meshd/seed/file"
)

const (
	// rangeTimeout is how long a range of a signed URL waits for its first byte from the mesh. A node
	// that reads the whole file in one response may take long to get that far.
	rangeTimeout = 5 * time.Second
	// bypassTime is how long the mesh reads no ranges of a file after it has failed to deliver one.
	bypassTime = time.Minute
	// assumedLifetime is how long a signed URL counts as valid if it does not tell.
	assumedLifetime = 30 * time.Second
	// slowRate is the speed, in bytes a second, at which a range has to end before its URL expires.
	slowRate = 1 << 20
)

// openSignedRange opens n bytes of a file with a signed URL, starting at off. They come from the mesh
// if it has them or may read them. Otherwise they come from the origin in one response.
func (v *fileVersion) openSignedRange(ctx context.Context, off, n int64) (send.Content, error) {
	f, w := v.files, v.want(off, n)
	w.Sparse, w.NoSeeds = true, true // a seed would read the whole file
	if !v.meshMayRead(n) && !f.mesh.Exchange.Offered(ctx, w) {
		return v.openPassthrough(ctx)
	}
	v.source.ranges = true
	bounded, cancel := context.WithTimeout(ctx, rangeTimeout)
	defer cancel()
	c, err := v.openShared(bounded, w)
	switch {
	case err == nil:
		return c, nil
	case ctx.Err() != nil, errors.Is(err, exchange.ErrSealed), errors.Is(err, exchange.ErrCorruptOrigin):
		return nil, f.transferError(v.name, err)
	}
	log.Debugw("the mesh did not deliver a range, asking the origin", "origin", v.source.request.URL.Host, "err", err)
	f.shareFrom.Add(v.name, time.Now().Add(bypassTime))
	return v.openPassthrough(ctx)
}

// meshMayRead reports whether the mesh may read a range of n bytes from a signed URL. The mesh reads
// whole pieces, and in several requests.
func (v *fileVersion) meshMayRead(n int64) bool {
	r, now := v.source.request, time.Now()
	from, seen, _ := v.files.shareFrom.PeekOrAdd(v.name, time.Time{})
	// If the signature is a part of the name, each range may have another name. Pieces are then of
	// use only once a name has come twice.
	reusable := seen || len(r.Filter) > 0 || v.digest != ""
	expires, ok := r.Expires()
	if !ok {
		expires = now.Add(assumedLifetime)
	}
	return reusable && now.After(from) && expires.Sub(now) > 2*rangeTimeout+time.Duration(n/slowRate)*time.Second
}

// lacksValidURL reports whether the mesh may have failed because its URL for a file has expired, or
// has gone with its client. Some servers refuse an expired URL with a 400.
func lacksValidURL(err error) bool {
	return errors.Is(err, file.ErrUnauthorized) || errors.Is(err, file.ErrInvalid) || errors.Is(err, errUnknownFile)
}
