package content

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/send"
)

// Registry is the Source that passes blobs on from their registries. It serves what the mesh fails
// to deliver.
type Registry struct {
	Client *origin.Client
	Direct *Direct
}

// Open implements Source.
func (r Registry) Open(ctx context.Context, q fetch.Request) (_ send.Content, err error) {
	if q.Size < 0 {
		q.Size, err = r.Client.HeadBlob(ctx, r.requestFor(q))
		if err != nil {
			return nil, err
		}
	}
	if q.Size < 0 {
		return nil, fmt.Errorf("open blob %s of %s: the registry does not tell its size", q.Digest, q.Ref)
	}
	return r.Direct.Open(ctx, q, func(ctx context.Context, off, n int64) (exchange.OriginBody, error) {
		whole := r.requestFor(q)
		whole.OrWhole = true
		part := whole
		part.Offset = off
		part.Sparse = q.Extent == fetch.OnlyRanges && n <= swarm.MaxPieceSize
		if off+n < q.Size {
			part.Length = n
		}
		body, err := r.Client.Blob(ctx, part)
		if errors.Is(err, origin.ErrNoRange) {
			body, err = r.Client.Blob(ctx, whole)
		}
		if err != nil {
			return exchange.OriginBody{}, fmt.Errorf("read blob %s of %s: %w", q.Digest, q.Ref, err)
		}
		return exchange.OriginBody{ReadCloser: body, Size: q.Size, Offset: body.Offset}, nil
	})
}

// requestFor returns the request for the whole blob. Nobody verifies a range that is passed on, so
// a damaged mirror of the host would make every try of the client fail. For ranges the registry is
// therefore asked first, unless the client would use that mirror by itself.
func (r Registry) requestFor(q fetch.Request) origin.BlobRequest {
	avoidsMirrors := q.Extent != fetch.Whole && !q.From.Has(fetch.HostMirrors)
	return origin.BlobRequest{
		Ref: q.Ref, Digest: q.Digest, Length: -1, Authorization: q.Authorization,
		RegistryFirst: avoidsMirrors && len(r.Client.HostMirrorsOf(q.Registry)) > 0,
	}
}

// partsSource is an origin that may send several ranges in one response, as podman asks for them.
type partsSource interface {
	sendsParts(oci.Ref) bool
	openParts(context.Context, fetch.Request) (send.Content, error)
}

var _ partsSource = Registry{}

// partsTimeout is how long a registry may take to respond to a request for several ranges. Then the
// mesh fetches their pieces, and waits for a slow registry as long as it has to.
const partsTimeout = 5 * time.Second

func (r Registry) sendsParts(ref oci.Ref) bool { return r.Client.SendsParts(ref) }

func (r Registry) openParts(ctx context.Context, q fetch.Request) (send.Content, error) {
	request := r.requestFor(q)
	request.Patience = partsTimeout
	response, err := r.Direct.Open(ctx, q, func(ctx context.Context, _, _ int64) (exchange.OriginBody, error) {
		body, err := r.Client.Parts(ctx, request, q.Size, q.Ranges)
		return exchange.OriginBody{ReadCloser: body, Size: q.Size}, err
	})
	if err != nil {
		return nil, err
	}
	return &parts{response.(*passedOn), q.Ranges}, nil
}

// parts is a response that has the bytes of several ranges, one after the other.
type parts struct {
	*passedOn
	left []byterange.Span
}

func (p *parts) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	if len(p.left) == 0 || p.left[0].Off != off || p.left[0].Len != n {
		return fmt.Errorf("%d bytes at %d were not requested", n, off)
	}
	p.left = p.left[1:]
	_, err := p.writeBody(ctx, w, 0, n)
	return err
}
