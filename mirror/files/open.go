package files

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/byterange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/internal/verified"
	"github.com/meshd-project/meshd/mirror/origin/file"
	"github.com/meshd-project/meshd/mirror/send"
)

// assumedLifetime is how long a signed URL counts as valid if it does not tell.
const assumedLifetime = 15 * time.Second

// request returns the request for the whole file.
func (v *fileVersion) request() fetch.Request {
	q := fetch.Request{Kind: fetch.File, Ref: wire.RefOf(v.origin), Digest: v.digest, Size: v.info.Size, From: fetch.Direct}
	if v.name == "" || q.Size == 0 || q.Size > swarm.MaxBlobSize {
		return q
	}
	q.Digest, _ = store.Content(v.name)
	q.Private = v.access.Private || v.source.isPrivate()
	q.From |= fetch.Mesh
	if !v.files.isShared(v.name, v.source) || v.source.spare.isNeeded() { // seeds have no token
		q.From &^= fetch.Seeds
	}
	if v.access.FromPeers {
		q.From &^= fetch.Origin | fetch.Direct
	}
	return q
}

// link describes the file's URL if it is signed. Otherwise it returns nil.
func (v *fileVersion) link() *content.Link {
	r := v.source.request
	if !r.Signed() {
		return nil
	}
	current, _ := v.files.sources.Peek(v.name)
	link := &content.Link{Lifetime: assumedLifetime, Shared: len(r.Filter) > 0 || v.digest != "", Busy: current.early != nil}
	if expires, ok := r.Expires(); ok {
		link.Lifetime = time.Until(expires)
	}
	return link
}

// Open implements gateway.File.
func (v *fileVersion) Open(ctx context.Context, off, n int64) (_ send.Content, err error) {
	if err := v.files.checkConflict(v.name); err != nil {
		return nil, err
	}
	o := &openFile{version: v}
	read := content.Read{Request: v.request(), Git: v.source.git.certain(), Link: v.link(), Origin: o, BeforeMesh: o.retain}
	if n >= 0 && n < read.Size {
		read.Ranges = []byterange.Span{{Off: off, Len: n}}
		v.source.early.close()
		v.source.early = nil
		v.source.ranges = true
	}
	if d := v.download; d != nil {
		d.Open(len(read.Ranges) > 0)
		if d.NeedsItsRead && len(read.Ranges) > 0 {
			read.From &^= fetch.Direct
		}
	}
	o.Content, err = v.files.cfg.Reader.Open(ctx, read)
	if errors.Is(err, verified.ErrMismatch) { // it may have been just one bad response
		o.Content, err = v.files.cfg.Reader.Open(ctx, read)
	}
	if errors.Is(err, verified.ErrMismatch) {
		v.files.refuse(v.name)
	}
	if err != nil {
		o.release()
		return nil, clientError(err)
	}
	if o.IsStored() {
		v.source.early.close()
	}
	return o, nil
}

// openFile is a file that a client reads. It implements send.Content, and content.Source for the
// file's own server.
type openFile struct {
	*content.Content
	version  *fileVersion
	got      byterange.Run // what the client has got in a complete response
	retained bool          // the mesh may read the file with this client's URL and headers
	header   http.Header   // of the server's response, if that may be about another version
}

func (o *openFile) retain() {
	if !o.retained {
		o.version.files.retain(o.version.name, o.version.source)
		o.retained = true
	}
}

func (o *openFile) release() {
	if d := o.version.download; d != nil {
		d.Close(o.got)
	}
	if o.retained {
		o.version.files.release(o.version.name)
	}
}

// Open implements content.Source.
func (o *openFile) Open(ctx context.Context, q fetch.Request) (send.Content, error) {
	return o.version.files.cfg.Direct.Open(ctx, q, o.get)
}

// get is a content.Get. Without a strong validator, or if the file seems to be empty, only the response
// to a GET tells the real size.
func (o *openFile) get(ctx context.Context, off, n int64) (_ exchange.OriginBody, err error) {
	src := o.version.source
	var body *file.Body
	if n < 0 {
		body = src.early.take()
	}
	if body == nil {
		body, err = src.send(ctx, off, n)
	}
	if err != nil {
		return exchange.OriginBody{}, err
	}
	size := src.version.Size
	if fixed := src.version.Strong() || src.hub; !fixed || size <= 0 {
		size = body.Size
		o.header = body.Header
	}
	return exchange.OriginBody{ReadCloser: body, Size: size, Offset: body.Offset, Private: src.isPrivate()}, nil
}

// Header implements gateway.Described. A digest may name the unpacked bytes of a file that its origin
// sends compressed, and the mesh may have these from another URL.
func (o *openFile) Header() http.Header {
	info := o.version.info
	if o.header != nil || info.Size < 0 || info.Size == o.Size() {
		return o.header
	}
	h := info.Header.Clone()
	h.Del("Content-Encoding")
	return h
}

// WriteRange implements send.Content.
func (o *openFile) WriteRange(ctx context.Context, w io.Writer, off, n int64) error {
	v := o.version
	err := o.Content.WriteRange(ctx, w, off, n)
	if err == nil {
		o.got = byterange.Run{Off: off, End: off + n}
	}
	if v.info.Digest != "" && (errors.Is(err, exchange.ErrRestarted) || errors.Is(err, exchange.ErrCorruptOrigin)) {
		// Only once, or clients would start over for ever if the digest itself is wrong.
		v.files.spoiled.ContainsOrAdd(v.name, time.Now())
	}
	if errors.Is(err, verified.ErrMismatch) && o.IsStored() {
		v.files.refuse(v.name)
	}
	return clientError(err)
}

// Close implements send.Content.
func (o *openFile) Close() error {
	defer o.release()
	if o.IsStored() {
		o.version.offer()
	}
	return o.Content.Close()
}
