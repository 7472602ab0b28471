package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

// uploadMark begins the name of an upload that the registry keeps outside of blobs/uploads/. The
// rest of the name is its path at the registry, encrypted and valid for uploadTTL.
const (
	uploadMark = "meshd-upload."
	uploadTTL  = time.Hour
)

// rights returns the actions that a token for this request has to allow.
func (rq request) rights() string {
	if rq.push {
		return "pull,push"
	}
	return "pull"
}

// pushHeaders are the client's headers that the registry gets. pushAnswers are the registry's
// headers that the client gets. The client also gets warnings, and the Location that relocate
// returns.
var (
	pushHeaders = []string{"Content-Type", "Content-Range", "Range", "Accept"}
	pushAnswers = []string{
		"Content-Type", "Content-Length", "Range", "Docker-Upload-Uuid", "Docker-Content-Digest", "Oci-Chunk-Min-Length", "Oci-Subject",
	}
)

// servePush forwards one request of a push, or a deletion, to the registry with the client's own
// credentials, and its answer to the client. It stores nothing.
func (m *Mirror) servePush(w http.ResponseWriter, r *http.Request, rq request) error {
	m.stats.add(&m.stats.Pushes, 1)
	body := m.newPushBody(w, r, rq)
	defer body.close()
	if rq.nodeLogin != "" && !m.MaySendLogin(r.Context(), rq.nodeLogin, rq.Ref.Registry) {
		rq.Auth = ""
	}
	rq = m.choosePushed(r.Context(), rq)
	req, err := m.pushRequest(r, rq, body)
	if err != nil {
		return err
	}
	resp, err := m.origin.Push(r.Context(), req)
	if err != nil {
		if cause := body.cause(); cause != nil {
			err = cause
		}
		return fmt.Errorf("%s %s of %s: %w", strings.ToLower(r.Method), req.Path, rq.Ref, err)
	}
	defer resp.Body.Close()
	if rq.nodeLogin != "" && rq.Auth != "" {
		m.logins.Accepted(rq.nodeLogin, rq.Ref.Registry)
	}
	if resp.StatusCode < http.StatusMultipleChoices && rq.endpoint != endpointUpload {
		if r.Method == http.MethodDelete {
			m.names.Deleted(rq.Auth, rq.asked().For(hostmirrors.NoRuntime))
		} else {
			d, _ := oci.ParseDigest(resp.Header.Get("Docker-Content-Digest"))
			m.names.Pushed(rq.asked().For(hostmirrors.NoRuntime), d)
		}
	}
	return m.answerPush(w, r, rq, resp)
}

// pushRequest returns the request as the registry gets it.
func (m *Mirror) pushRequest(r *http.Request, rq request, body *pushBody) (origin.Request, error) {
	req := origin.Request{Ref: rq.Ref, Method: r.Method, Header: http.Header{}, Authorization: rq.Auth}
	for _, name := range pushHeaders {
		if v := r.Header.Values(name); len(v) > 0 {
			req.Header[http.CanonicalHeaderKey(name)] = v
		}
	}
	var err error
	if req.Body, err = body.forOrigin(r.Context(), rq.endpoint); err != nil {
		return req, err
	}
	switch {
	case rq.endpoint == endpointManifest && rq.digest != "":
		req.Path = "manifests/" + rq.digest.String()
	case rq.endpoint == endpointManifest:
		req.Path = "manifests/" + rq.tag
	case rq.endpoint == endpointBlob:
		req.Path = "blobs/" + rq.digest.String()
	case strings.HasPrefix(rq.upload, uploadMark):
		at, err := m.sealer.openFor(uploadMark, strings.TrimPrefix(rq.upload, uploadMark), time.Now())
		if err != nil || at.registry != rq.Ref.String() {
			return req, errUpload
		}
		req.Path = at.auth
	default:
		req.Path = "blobs/uploads/" + rq.upload
	}
	req.RawQuery = originQuery(m.mountQuery(rq))
	return req, nil
}

// mountQuery returns the client's query for the registry. If the client wants to mount a blob from
// another repository, the query uses the registry's own name for that. If the repository is in
// another registry, the query asks for no mount, and the client sends the blob.
func (m *Mirror) mountQuery(rq request) url.Values {
	q := rq.query
	if !q.Has("from") {
		return q
	}
	out := url.Values{}
	for name, values := range q {
		out[name] = values
	}
	ref, err := resolve(q.Get("from"), q.Get("ns"), m.cfg.DefaultRegistry, m.origin.Listed)
	if err != nil || ref.Registry != rq.Ref.Registry {
		out.Del("from")
		out.Del("mount")
		return out
	}
	out.Set("from", ref.Repository)
	return out
}

// answerPush passes the registry's answer on to the client.
func (m *Mirror) answerPush(w http.ResponseWriter, r *http.Request, rq request, resp *http.Response) error {
	h := w.Header()
	for _, name := range pushAnswers {
		if v := resp.Header.Get(name); v != "" {
			h.Set(name, v)
		}
	}
	setWarnings(h, names.WarningsOf(resp.Header))
	if location := resp.Header.Get("Location"); location != "" {
		h.Set("Location", m.relocate(location, r, rq))
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(m.cfg.WriteTimeout))
	w.WriteHeader(resp.StatusCode)
	if _, err := io.Copy(w, io.LimitReader(resp.Body, names.ListMax)); err != nil {
		panic(http.ErrAbortHandler)
	}
	return nil
}

// relocate makes a Location at the registry lead to this mirror, so that the client comes back
// here. One at another host stays as it is: the client decides whether to send its credentials
// there.
func (m *Mirror) relocate(location string, r *http.Request, rq request) string {
	path, query, ok := m.atOrigin(location, rq.Ref)
	if !ok {
		return location
	}
	rest, inAPI := strings.CutPrefix(path, "/v2/"+rq.Ref.Repository+"/")
	if inAPI {
		_, err := parsePath(path)
		inAPI = err == nil
	}
	switch {
	case inAPI:
	case rq.endpoint == endpointUpload: // the registry keeps uploads at a path that this mirror does not serve
		rest = "blobs/uploads/" + uploadMark + m.sealer.sealFor(uploadMark, tokenContent{
			auth: path, registry: rq.Ref.String(), expires: time.Now().Add(uploadTTL),
		})
	default:
		return location
	}
	if ns := rq.query.Get("ns"); ns != "" {
		query.Set("ns", ns)
	}
	u := here(r, "/v2/"+rq.name+"/"+rest)
	u.RawQuery = query.Encode()
	return u.String()
}

// atOrigin returns path and query of a Location if it is at the registry's own address.
func (m *Mirror) atOrigin(location string, ref oci.Ref) (path string, query url.Values, ok bool) {
	base, _, err := m.origin.Direct(ref.Registry)
	if err != nil {
		return "", nil, false
	}
	target, err := url.Parse(location)
	if err != nil {
		return "", nil, false
	}
	at := base.JoinPath("v2/").ResolveReference(target)
	query, err = url.ParseQuery(at.RawQuery)
	ok = err == nil && strings.HasPrefix(at.Path, "/") && at.Scheme == base.Scheme && strings.EqualFold(at.Host, base.Host)
	return at.Path, query, ok
}

// pushBody is the body of a push on its way from the client to the registry. It limits each wait
// for the client, and the size of a manifest.
type pushBody struct {
	body    io.Reader
	control *http.ResponseController
	pause   time.Duration // how long the client may take for the next bytes
	rest    time.Duration // how long after the handler has returned
	length  int64         // -1 if unknown
	left    int64         // bytes that are still allowed; -1 for any number

	mu     sync.Mutex
	err    error // why reading from the client failed
	ended  bool  // the client has sent everything
	closed bool  // the handler has returned
}

func (m *Mirror) newPushBody(w http.ResponseWriter, r *http.Request, rq request) *pushBody {
	b := &pushBody{
		body: r.Body, control: http.NewResponseController(w), pause: m.cfg.WriteTimeout, rest: m.cfg.BodyTimeout, length: r.ContentLength, left: -1,
	}
	if rq.endpoint == endpointManifest {
		b.left = m.cfg.ManifestMax
	}
	return b
}

// forOrigin returns the body for the registry. A manifest is read to its end first, so that it can
// be sent again after the registry has asked for a token.
func (b *pushBody) forOrigin(ctx context.Context, e endpoint) (io.Reader, error) {
	switch {
	case b.length == 0:
		return nil, nil
	case e != endpointManifest:
		return b, nil
	case b.length > b.left:
		return nil, errLarge
	}
	data, err := io.ReadAll(b)
	if err != nil {
		return nil, b.cause()
	}
	return bytes.NewReader(data), ctx.Err()
}

// Len returns the length in bytes, -1 if it is unknown.
func (b *pushBody) Len() int { return int(b.length) }

// Read implements [io.Reader].
func (b *pushBody) Read(p []byte) (int, error) {
	if !b.extendDeadline() {
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := b.body.Read(p)
	if b.left >= 0 {
		if b.left -= int64(n); b.left < 0 {
			err = errLarge
		}
	}
	b.recordEnd(err)
	return n, err
}

// recordEnd records that the client has sent the whole body (err is io.EOF), or why reading it
// failed. If err is nil it does nothing.
func (b *pushBody) recordEnd(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case err == nil || b.closed:
	case errors.Is(err, io.EOF):
		b.ended = true
		_ = b.control.SetReadDeadline(time.Time{}) // the server now reads to notice when the client leaves
	default:
		b.err = err
	}
}

// extendDeadline gives the client time for the next bytes. It returns false if the body is closed.
func (b *pushBody) extendDeadline() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		_ = b.control.SetReadDeadline(time.Now().Add(b.pause))
	}
	return !b.closed
}

// cause returns why reading from the client failed, nil if it did not.
func (b *pushBody) cause() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err == nil || errors.Is(b.err, errLarge) {
		return b.err
	}
	return fmt.Errorf("%w: %w", errBody, b.err)
}

// close ends reading from the client when the handler returns. The server then discards the rest
// of the body, until a last deadline.
func (b *pushBody) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed = true; !b.ended && b.length != 0 {
		_ = b.control.SetReadDeadline(time.Now().Add(b.rest))
	}
}
