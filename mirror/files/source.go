package files

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync/atomic"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/mirror/files/reads"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// source says which version of a file this node reads, from which URL, with which headers and by
// which HTTP client.
type source struct {
	client   *file.Client // enforces the rules that apply to the request
	request  file.Request
	version  file.Version
	early    *earlyBody    // the answer to a signed URL, which may expire; nil for other URLs
	ranges   bool          // the client reads ranges, so the mesh does so too, even with a signed URL
	personal bool          // the server means the file for this caller, so a seed might get another
	hub      bool          // the file is at the hub: its URL names one content for ever
	at       *url.URL      // where the hub has redirected to; nil if that is unknown
	spare    *spareRequest // nil unless a client with a token is reading a public file of the hub
	git      gitName       // zero unless it is a small file of the hub
	begun    *atomic.Bool  // the hub has sent a part of the file, or no client waits for it

	// For a plain file without a digest:
	readID reads.ID
	again  bool // the version has been read before
}

// isPrivate reports whether the server may refuse the file to other callers.
func (s source) isPrivate() bool { return s.request.Private() || s.personal }

// read reads n bytes of the file for the mesh, starting at off. A negative n means to the end.
func (s source) read(ctx context.Context, name digest.Digest, off, n int64) (exchange.OriginBody, error) {
	whole := off == 0 && (n < 0 || n == s.version.Size)
	if s.request.Signed() && !whole && !s.ranges {
		return exchange.OriginBody{}, fmt.Errorf("%s: %w: the URL may expire before the next range", s.request, file.ErrNoRange)
	}
	body := s.early.take()
	var err error
	if body == nil && s.at != nil && whole && !s.spare.isNeeded() {
		redirected := s.request
		redirected.URL = s.at
		body, _ = s.client.Read(ctx, redirected, s.version, off, n) // else from the file's own URL
	}
	if body == nil {
		body, err = s.send(ctx, off, n)
	}
	if err != nil {
		return exchange.OriginBody{}, s.final(err)
	}
	if body.Personal && store.IsFile(name) && !s.hub {
		_ = body.Close()
		return exchange.OriginBody{}, fmt.Errorf("%s: %w", s.request, errPersonal)
	}
	if body.Offset != off {
		_ = body.Close()
		return exchange.OriginBody{}, fmt.Errorf("%s: %w", s.request, file.ErrNoRange)
	}
	if s.begun != nil {
		s.begun.Store(true)
	}
	out := exchange.OriginBody{ReadCloser: body, Size: body.Size, Offset: body.Offset, Ranged: body.Ranged, Private: s.isPrivate()}
	if whole {
		out.ReadCloser = s.checkGit(body)
	}
	out.Again = s.again
	return out, nil
}

// errPersonal means that a response must not enter the mesh. Each client then gets its own.
var errPersonal = errors.New("the server forbids sharing the file")

// send requests n bytes of the file from its own URL.
func (s source) send(ctx context.Context, off, n int64) (*file.Body, error) {
	if s.spare.isNeeded() {
		if body, err := s.client.Read(ctx, s.spare.Request, s.version, off, n); !errors.Is(err, file.ErrUnauthorized) {
			return body, err
		}
		s.spare = nil // a useless token must not be worse than none
	}
	body, err := s.client.Read(ctx, s.request, s.version, off, n)
	if s.spare != nil && errors.Is(err, file.ErrThrottled) {
		s.spare.noteLimit()
		return s.send(ctx, off, n)
	}
	return body, err
}

// final marks an error so that the exchange does not retry, if the hub has refused the first
// request for a file. The client then gets the refusal at once, and knows best how long to wait.
func (s source) final(err error) error {
	var e *file.Error
	if s.begun == nil || s.begun.Load() || !errors.As(err, &e) || e.Status < 400 {
		return err
	}
	return fmt.Errorf("%w: %w", errHubRefuses, err)
}

// errHubRefuses is the reason why a file of the hub could not be begun.
var errHubRefuses = errors.New("the hub refuses")

// retain stores the source of a file that is being opened. The source stays until release was
// called as often as retain, or longer if other nodes may know the source.
func (f *Files) retain(name digest.Digest, src source) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.refs[name]++
	if src.git.hex != "" {
		f.git.names.Add(name, src.git)
	}
	if old, _ := f.sources.Peek(name); old.early != nil {
		if src.early == nil {
			return // a client depends on that response, because its URL may have expired
		}
		old.early.close()
	}
	src.early.keep()
	f.sources.Add(name, src)
}

// release undoes one call of retain. The last one removes the source, and with it the client's
// headers, unless other nodes may know the source.
func (f *Files) release(name digest.Digest) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refs[name]--; f.refs[name] > 0 {
		return
	}
	delete(f.refs, name)
	src, ok := f.sources.Peek(name)
	if !ok {
		return
	}
	src.early.close()
	if !f.isShared(name, src) {
		f.sources.Remove(name)
	} else {
		src.spare, src.early = nil, nil
		f.sources.Add(name, src)
	}
}

// Names returns the URLs, without query, of shared files by their names in the store. It returns
// at most maxSources.
func (f *Files) Names() map[digest.Digest]string {
	out := make(map[digest.Digest]string)
	for _, name := range f.sources.Keys() {
		if src, ok := f.sources.Peek(name); ok && f.isShared(name, src) {
			out[name] = src.request.String()
		}
	}
	return out
}

// isShared reports whether other nodes may know the source of a file, so that seeds read it. Small
// files of the hub are read by the nodes that want them.
func (f *Files) isShared(name digest.Digest, src source) bool {
	if src.hub {
		return !src.isPrivate() && !store.IsFile(name)
	}
	return !src.isPrivate() && f.cfg.Allow.Allow(src.request.URL)
}

// findSource returns the source of a file. If this node does not know it, it asks the node that o
// names.
func (f *Files) findSource(ctx context.Context, o swarm.OriginRef, name digest.Digest) (source, error) {
	if src, ok := f.sources.Get(name); ok {
		return src, nil
	}
	if !f.Listed(o.Registry) {
		return source{}, errUnknownFile
	}
	id, err := sourceNode(o)
	if err != nil || id == f.mesh.Host.ID() {
		return source{}, errors.Join(errUnknownFile, err)
	}
	loc, err := f.askLocation(ctx, id, name)
	if err != nil {
		return source{}, err
	}
	src, err := f.checkLocation(name, loc)
	if err != nil {
		return source{}, fmt.Errorf("location from %s: %w", id, err)
	}
	f.sources.Add(name, src)
	return src, nil
}

// checkLocation checks a peer's answer to the question where a file is, and returns it as a
// source. It accepts only files at the hub and on hosts that Config.Allow lists, and only exactly
// the file that was requested.
func (f *Files) checkLocation(name digest.Digest, loc location) (source, error) {
	r, err := file.Parse(loc.URL, nil, loc.Filter)
	if err != nil {
		return source{}, err
	}
	v := file.Version{ETag: loc.ETag, Modified: loc.Modified, Size: loc.Size}
	if f.cfg.Hub.has(r) && !store.IsFile(name) && !f.isAt(name, r, v, loc.Read) {
		return source{client: f.hubClient, request: r, version: file.Version{Size: loc.Size}, hub: true}, nil
	}
	r.Hosts = f.cfg.Allow
	switch {
	case r.Private():
		return source{}, fmt.Errorf("%w: the URL has credentials", errUnknownFile)
	case !f.cfg.Allow.Allow(r.URL):
		return source{}, fmt.Errorf("%s: %w", r, file.ErrRefused)
	case v.Check() != nil:
		return source{}, fmt.Errorf("%w: %w", errUnknownFile, v.Check())
	case !f.isAt(name, r, v, loc.Read):
		return source{}, fmt.Errorf("%s: %w: the location is of another file", r, errUnknownFile)
	}
	if store.IsFile(name) {
		f.reads.Expect(store.File(r.Identity(v, f.hasher)), loc.Read)
	}
	return source{client: f.client, request: r, version: v, readID: loc.Read, again: loc.Again}, nil
}

// isAt reports whether a request, a version and a read lead to the plain file of this name.
func (f *Files) isAt(name digest.Digest, r file.Request, v file.Version, read reads.ID) bool {
	if store.IsFile(name) {
		return v.Strong() && reads.Name(store.File(r.Identity(v, f.hasher)), read) == name
	}
	content, _ := store.Content(name)
	own, err := store.Scoped(f.registryOf(r), content)
	return err == nil && own == name
}

// errUnknownFile means that no node knows or shares the source of a file.
var errUnknownFile = errors.New("no node knows the source of this file")
