package files

import (
	"context"

	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// negotiate asks the server about the file. If the server chooses the content by some of the
// client's preferences, negotiate adds those to the request and asks again.
func (v *fileVersion) negotiate(ctx context.Context, a gateway.Request) error {
	err := v.probe(ctx, a.Extent)
	if err != nil || !isReusable(v.source.request) {
		return err
	}
	varied, ok, err := v.source.request.Varied(v.info.Audience, a.Preferences)
	if err != nil || !ok {
		return err
	}
	v.source.early.close()
	v.source.request = varied
	return v.probe(ctx, a.Extent)
}

// probe gets the file's version with the cheapest request that its URL allows.
func (v *fileVersion) probe(ctx context.Context, extent gateway.Extent) (err error) {
	client, r := v.source.client, v.source.request
	switch {
	case !r.Signed(), extent == gateway.HeaderOnly:
		v.info, err = client.Probe(ctx, r)
	// A range from the first byte may cover the whole file, so a probe must not use up its URL.
	case extent == gateway.Part, extent == gateway.FirstPart && isReusable(r):
		v.info, err = client.ProbeByte(ctx, r)
	default:
		v.info, v.source.early, err = openEarly(ctx, client, r)
	}
	return err
}

// isReusable reports whether a URL can be requested more than once. A signed URL without an expiry
// may be valid for one request only.
func isReusable(r file.Request) bool {
	_, expires := r.Expires()
	return !r.Signed() || expires || len(r.Filter) > 0
}
