package mirror

import (
	"context"
	"net/http"

	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Registries sends the mirror's requests to the registries, through Client.
type Registries struct {
	*origin.Client
	// Blobs reads blobs from the registries for one client, without the mesh.
	Blobs content.Source
	// Trace begins the span of a question to a registry. The function that it returns ends the span.
	// It may be nil.
	Trace func(ctx context.Context, method string) (context.Context, func(*http.Response, error))
}

// Do is Client.Do with a span.
func (r Registries) Do(ctx context.Context, q origin.Request) (*http.Response, error) {
	ctx, end := r.begin(ctx, q.Method)
	resp, err := r.Client.Do(ctx, q)
	end(resp, err)
	return resp, err
}

// HeadBlob is Client.HeadBlob with a span.
func (r Registries) HeadBlob(ctx context.Context, q origin.BlobRequest) (size int64, err error) {
	ctx, end := r.begin(ctx, http.MethodHead)
	size, err = r.Client.HeadBlob(ctx, q)
	end(nil, err)
	return size, err
}

func (r Registries) begin(ctx context.Context, method string) (context.Context, func(*http.Response, error)) {
	if r.Trace == nil {
		return ctx, func(*http.Response, error) {}
	}
	return r.Trace(ctx, method)
}
