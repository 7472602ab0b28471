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
	// rangeTimeout is how long the mesh may take to open a range of a signed URL. A peer that reads
	// the whole file in one response may take long to get that far.
	rangeTimeout = 5 * time.Second
	// bypassTime is how long the mesh reads no ranges of a file after it has failed to deliver one.
	bypassTime = time.Minute
	// assumedLifetime is how long a signed URL counts as valid if it does not tell.
	assumedLifetime = 15 * time.Second
	// slowRate is the speed, in bytes a second, at which a range has to end before its URL expires.
	slowRate = 1 << 20
)

// openSignedRange opens n bytes of a file with a signed URL, starting at off. They come from the mesh
// if it has them or may read them. Otherwise they come from the origin in one response.
func (v *fileVersion) openSignedRange(ctx context.Context, off, n int64) (send.Content, error) {
	f, w := v.files, v.want(off, n)
	w.Sparse, w.NoSeeds = true, true // a seed would read the whole file
	v.source.early.close()
	v.source.early = nil
	seen, _ := f.shareFrom.ContainsOrAdd(v.name, time.Time{})
	// Without a filter or a digest, the signature is part of the file's name. If the client signs each
	// range anew, nobody would ask for the pieces again. A repeated URL shows that it does not.
	reusable := seen || len(v.source.request.Filter) > 0 || v.digest != ""
	mayRead := reusable && v.lastsFor(n) && v.meshCanRead(w)
	if !mayRead && !(v.lastsFor(0) && f.mesh.Exchange.Offered(ctx, w)) {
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

// lastsFor reports whether the URL stays valid while the mesh tries its peers and then reads n bytes
// from the origin, in several requests.
func (v *fileVersion) lastsFor(n int64) bool {
	left := assumedLifetime
	if expires, ok := v.source.request.Expires(); ok {
		left = time.Until(expires)
	}
	return left > 2*rangeTimeout+time.Duration(n/slowRate)*time.Second
}

// meshCanRead reports whether the mesh can read ranges of the file now. It cannot while it reads the
// whole file in one response, shortly after a failure, or if the file does not fit into the cache.
func (v *fileVersion) meshCanRead(w exchange.Want) bool {
	current, _ := v.files.sources.Peek(v.name)
	from, _ := v.files.shareFrom.Peek(v.name)
	return current.early == nil && time.Now().After(from) && v.files.mesh.Exchange.HasRoom([]exchange.Want{w})
}

// lacksValidURL reports whether the mesh may have failed because its URL for a file has expired, or
// was forgotten when its client left. Some servers refuse an expired URL with a 400.
func lacksValidURL(err error) bool {
	return errors.Is(err, file.ErrUnauthorized) || errors.Is(err, file.ErrInvalid) || errors.Is(err, errUnknownFile)
}
