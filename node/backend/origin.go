package backend

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/files"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Origin reads blobs from registries and files from their servers. It implements
// exchange.Origin.
type Origin struct {
	client          *origin.Client
	defaultRegistry string // peers may ask this node to read from it, although it is not configured
	files           *files.Files
	noteRead        NoteRead
}

// NoteRead is called when a request to a listed registry has got its response header, or has
// failed.
type NoteRead func(ctx context.Context, q origin.BlobRequest, began time.Time, err error)

// NewOrigin returns an Origin. noteRead may be nil.
func NewOrigin(c *origin.Client, defaultRegistry string, f *files.Files, noteRead NoteRead) *Origin {
	return &Origin{client: c, defaultRegistry: defaultRegistry, files: f, noteRead: noteRead}
}

// Blob implements exchange.Origin.
func (o *Origin) Blob(ctx context.Context, q exchange.OriginRequest) (exchange.OriginBody, error) {
	if files.IsRegistry(q.Ref.Registry) {
		return o.files.Blob(ctx, q.Ref, q.Digest, q.Off, q.N)
	}
	if q.Kind == fetch.Manifest {
		data, err := fetchManifest(ctx, o.client, wire.RefOf(q.Ref), q.Digest, q.Authorization)
		if err != nil {
			return exchange.OriginBody{}, err
		}
		return exchange.OriginBody{ReadCloser: io.NopCloser(bytes.NewReader(data)), Size: int64(len(data))}, nil
	}
	request, began := origin.BlobRequest{
		Ref: wire.RefOf(q.Ref), Digest: q.Digest, Offset: q.Off, Length: q.N, Authorization: q.Authorization, Patience: swarm.MaxPauseTime,
		RegistryFirst: q.RegistryFirst, Sparse: q.Sparse, Probe: q.Probe,
	}, time.Now()
	b, err := o.client.Blob(ctx, request)
	if o.noteRead != nil && o.Listed(q.Ref.Registry) {
		o.noteRead(ctx, request, began, err)
	}
	if err != nil {
		return exchange.OriginBody{}, err
	}
	return exchange.OriginBody{ReadCloser: b, Size: b.Size, Offset: b.Offset, Ranged: b.Ranged, FromMirror: b.FromMirror}, nil
}

// HasMirror is exchange.Config.HasMirror.
func (o *Origin) HasMirror(registry string) bool {
	return !files.IsRegistry(registry) && len(o.client.HostMirrorsOf(registry)) > 0
}

// HeadBlob asks a registry about a blob. It does nothing for files, whose URLs may be good for one request.
func (o *Origin) HeadBlob(ctx context.Context, ref swarm.OriginRef, authorization string, d digest.Digest) error {
	if files.IsRegistry(ref.Registry) {
		return nil
	}
	_, err := o.client.HeadBlob(ctx, origin.BlobRequest{Ref: wire.RefOf(ref), Digest: d, Authorization: authorization})
	return err
}

// CheckPublic returns exchange.Config.CheckPublic. The resolver sends the request to a registry, so
// that the response also ends an earlier refusal of that blob.
func (o *Origin) CheckPublic(r *names.Resolver) func(context.Context, swarm.OriginRef, digest.Digest) error {
	return func(ctx context.Context, ref swarm.OriginRef, d digest.Digest) error {
		if files.IsRegistry(ref.Registry) {
			return o.files.CheckPublic(ctx, ref, d)
		}
		return r.AskIfPublic(ctx, wire.RefOf(ref), d)
	}
}

// Listed implements exchange.Origin.
func (o *Origin) Listed(registry string) bool {
	if files.IsRegistry(registry) {
		return o.files.Listed(registry)
	}
	return o.client.Listed(registry) || strings.EqualFold(registry, o.defaultRegistry)
}

// Classify implements exchange.Origin.
func (o *Origin) Classify(err error) (swarm.OriginErrorKind, time.Duration) {
	if kind, after, ok := files.OriginErrorKind(err); ok {
		return kind, after
	}
	var retryAfter time.Duration
	var oe *origin.Error
	if errors.As(err, &oe) {
		retryAfter = oe.RetryAfter
	}
	for _, row := range originErrorKinds {
		if errors.Is(err, row.err) {
			return row.kind, retryAfter
		}
	}
	return swarm.OriginUnreachable, retryAfter
}

// originErrorKinds classifies the errors of package origin for the exchange, which decides by the
// kind what to do next. The first row that matches counts.
var originErrorKinds = []struct {
	err  error
	kind swarm.OriginErrorKind
}{
	{origin.ErrNoRange, swarm.OriginNoRange},
	{oci.ErrUnauthorized, swarm.OriginUnauthorized},
	{oci.ErrDenied, swarm.OriginUnauthorized},
	{oci.ErrNotFound, swarm.OriginNotFound},
	{oci.ErrThrottled, swarm.OriginThrottled},
	{origin.ErrUnreachable, swarm.OriginUnreachable},
	{origin.ErrRefused, swarm.OriginRefused},
	{origin.ErrReference, swarm.OriginRefused},
	{origin.ErrInvalid, swarm.OriginInvalid},
	{origin.ErrRange, swarm.OriginInvalid},
}
