package mirror

import (
	"context"
	"net/http"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin"
)

// Registries is the way to the registries. Client does the work.
type Registries struct {
	*origin.Client
	// Blobs reads blobs from the registries for one client, past the mesh.
	Blobs Blobs
	// Trace begins the span of a question to a registry. The function that it returns ends the span.
	// It may be nil.
	Trace func(ctx context.Context, method string) (context.Context, func(*http.Response, error))
}

// do is Client.Do with a span.
func (r Registries) do(ctx context.Context, q origin.Request) (*http.Response, error) {
	ctx, end := r.begin(ctx, q.Method)
	resp, err := r.Do(ctx, q)
	end(resp, err)
	return resp, err
}

// AskBlob asks whether the credentials may read a blob. size is -1 if the registry does not tell it.
// final404 is as in origin.Request.
func (r Registries) AskBlob(ctx context.Context, ref oci.Ref, d digest.Digest, authorization string, final404 bool) (size int64, err error) {
	ctx, end := r.begin(ctx, http.MethodHead)
	size, err = r.HeadBlob(ctx, origin.BlobRequest{Ref: ref, Digest: d, Length: -1, Authorization: authorization, Final404: final404})
	end(nil, err)
	return size, err
}

func (r Registries) begin(ctx context.Context, method string) (context.Context, func(*http.Response, error)) {
	if r.Trace == nil {
		return ctx, func(*http.Response, error) {}
	}
	return r.Trace(ctx, method)
}
