package hub

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/outcome"
)

// found is a file that a client may read.
type found struct {
	entry
	names.View
	err error // the answer if there is no such file, or if only the hub can send it
}

// serveFile answers GET and HEAD of a file.
func (h *Hub) serveFile(w http.ResponseWriter, r *http.Request, rt route) error {
	err := h.sendFile(w, r, rt)
	if errors.Is(err, errNotPublic) {
		err = h.sendFile(w, r, rt) // now with the client's credentials
	}
	return err
}

// errNotPublic means that the hub has refused or limited an anonymous request for a file, and
// that the client has credentials.
var errNotPublic = fmt.Errorf("the file is not public any more: %w", errForward)

// sendFile is one attempt of serveFile.
func (h *Hub) sendFile(w http.ResponseWriter, r *http.Request, rt route) error {
	o := outcome.Of(r.Context())
	o.Content = r.Method == http.MethodGet
	o.Name(rt.repository.String(), "@"+rt.revision, rt.path)
	auth := authorization(r)
	f, err := h.find(r.Context(), rt, auth)
	if err != nil {
		return err
	}
	o.Public = !f.Private && !f.Vouched
	o.RecordedAt = f.Since
	o.Vouched = f.Vouched
	hd := w.Header()
	hd.Set("X-Repo-Commit", f.Commit)
	hd.Set("X-Linked-Etag", `"`+f.tag+`"`)
	hd.Set("X-Linked-Size", strconv.FormatInt(f.size, 10))
	if rt.revision != f.Commit {
		// The branch may move before the client asks for the content. This path names the commit.
		// It is relative, because clients drop their token if the host changes.
		hd.Set("Location", localPath(prefixOf(r), rt.file(f.Commit, rt.path)))
		hd.Set("ETag", `"`+f.tag+`"`)
		w.WriteHeader(http.StatusTemporaryRedirect)
		return nil
	}
	if f.size > h.maxPlain && r.Method == http.MethodHead {
		if err := h.offerXet(r, rt, hd); err != nil {
			return err
		}
	}
	if f.size == 0 {
		hd.Set("ETag", `"`+f.tag+`"`)
		hd.Set("Content-Type", "application/octet-stream")
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(nil))
		return nil
	}
	err = h.sendContent(w, r, rt, f)
	if isPublicNow := !f.Private && !f.Stale; isPublicNow && isHubFailure(err) {
		// The mesh may have fetched the file while it was private.
		if view, ok := h.names.ViewInOutage(r.Context(), rt.query(auth), err); ok && view.Private {
			f.View = view
			o.Public = false
			o.RecordedAt = f.Since
			o.Vouched = f.Vouched
			err = h.sendContent(w, r, rt, f)
		}
	}
	if !f.Private {
		auth = "" // the mesh has asked without the token
	}
	if isDenial(err) || oci.IsGone(err) || oci.IsLimit(err) {
		h.learnRefusal(rt, auth, err, h.names.Now())
	}
	if auth != authorization(r) && (isDenial(err) || oci.IsLimit(err)) {
		return errNotPublic
	}
	return err
}

// sendContent has the mesh deliver a file.
func (h *Hub) sendContent(w http.ResponseWriter, r *http.Request, rt route, f found) error {
	content, err := h.files.HubFile(f.locate(rt.repository, f.Commit), Access{
		Authorization: authorization(r), Limited: h.names.Limited(names.TagName(rt.ref(), "")),
		Private: f.Private, FromPeers: f.Vouched,
	})
	if err == nil {
		err = h.gateway.ServeFile(w, r, content)
	}
	return h.explain(r, rt, err)
}

// isHubFailure reports whether an error of sendContent may mean that the hub is down.
func isHubFailure(err error) bool {
	return errors.Is(err, errForward) || oci.Status(err) >= http.StatusInternalServerError
}

// explain returns the error for a file that the mesh has not delivered. If the hub has refused the
// file, that is the hub's own answer. Most other errors become errForward, because only the hub
// can help the client then.
func (h *Hub) explain(r *http.Request, rt route, err error) error {
	var problem *gateway.Error
	switch {
	case err == nil || r.Context().Err() != nil:
		return err
	case !errors.As(err, &problem):
	case problem.Origin != nil:
		return &answer{status: problem.Origin.Status, header: kept(problem.Origin.Header)}
	case problem.Code == gateway.Throttled, problem.Code == gateway.BadRequest, problem.Status == http.StatusPreconditionFailed:
		return err // this node is busy, or the client's own conditions do not hold
	}
	log.Warnw("the mesh did not deliver a file, asking the hub", "ref", rt.String(), "path", rt.path, "err", err)
	return errForward
}

// find returns the file that a client asks for. If this node does not know it, it asks the hub about this
// one file, as the client would.
func (h *Hub) find(ctx context.Context, rt route, auth string) (found, error) {
	lookup := h.names.LookupOf(rt.query(auth))
	f, err := names.Model(ctx, h.names, rt.query(auth), func(v names.View) (found, bool) {
		return h.recall(rt, v)
	}, func(ctx context.Context) (found, error) { return h.ask(ctx, rt, auth, lookup) })
	if err == nil {
		err = f.err
	}
	return f, err
}

// recall returns what is known about a file.
func (h *Hub) recall(rt route, v names.View) (f found, known bool) {
	f = found{View: v}
	e, known, absent := h.memory.find(rt.repository, f.Commit, rt.path)
	if f.entry = e; absent {
		f.err = notFound(f.Commit)
	}
	return f, known || absent
}

// ask asks the hub about a file. It tries without credentials first, unless the repository is
// known to need them, so that a public file is shared with everybody. lookup is a result of
// names.Resolver.LookupOf.
func (h *Hub) ask(ctx context.Context, rt route, auth, lookup string) (found, error) {
	commit := h.names.CommitOf(rt.ref(), rt.revision)
	if is, _ := h.memory.revision(rt.repository, commit); auth != "" && !h.names.NeedsToken(rt.ref(), rt.revision, is.calledPublic) {
		f, err := h.askOnce(ctx, rt, "", lookup)
		var no *answer
		if !errors.As(err, &no) || no.lacks() {
			return f, err
		}
	}
	return h.askOnce(ctx, rt, auth, lookup)
}

func (h *Hub) askOnce(ctx context.Context, rt route, auth, lookup string) (found, error) {
	f, err := names.Share(ctx, h.names, rt.query(auth).Caller, rt.revision+lookup+"\n"+rt.path, func(ctx context.Context) (found, error) {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		return h.head(ctx, rt, auth)
	})
	if err == nil && f.err == nil && auth == "" {
		h.askVisibility(ctx, rt.repository, f.Commit)
	}
	return f, err
}

// head asks the hub about a file, and remembers the answer.
func (h *Hub) head(ctx context.Context, rt route, auth string) (found, error) {
	at := h.names.Now()
	resp, err := h.client.ask(ctx, http.MethodHead, rt.file(rt.revision, rt.path), auth)
	if err != nil {
		h.learnRefusal(rt, auth, err, at)
		return found{}, err
	}
	_ = resp.Body.Close()
	f := found{entry: entryOf(rt.path, resp), View: names.View{Commit: header(resp, "X-Repo-Commit")}}
	if f.Commit == "" {
		f.Commit = rt.revision
	}
	if !oci.IsCommit(f.Commit) || !f.valid() {
		return found{err: errForward}, nil
	}
	f.at = h.client.redirected(resp)
	f.proven = f.proven || h.client.base.Host == openHub
	f.Private = auth != "" && !h.names.IsPublicModel(rt.ref(), f.Commit)
	h.memory.add(rt.repository, f.Commit, []entry{f.entry})
	is, _ := h.memory.revision(rt.repository, f.Commit)
	h.names.HubAllowed(rt.query(auth), names.HubResponse{At: at, Commit: f.Commit, AllFiles: is.isPrivate})
	return f, nil
}

// entryOf returns the file that the answer to a HEAD describes.
func entryOf(path string, resp *http.Response) entry {
	e := entry{path: path, tag: strings.Trim(resp.Header.Get("ETag"), `"`), size: resp.ContentLength}
	// The ETag of a large file may be its name in the hub's own transfer.
	if linked := strings.Trim(header(resp, "X-Linked-Etag"), `"`); isSHA256(linked) {
		size, err := strconv.ParseInt(header(resp, "X-Linked-Size"), 10, 64)
		if err != nil {
			size = -1
		}
		return entry{path: path, tag: linked, size: size, proven: true}
	}
	// The length of a compressed response is not the size of the file.
	if resp.StatusCode != http.StatusOK || !oci.IsCommit(e.tag) || isCompressed(resp) {
		e.size = -1
	}
	return e
}

// locate returns how to get a file of a commit.
func (e entry) locate(r repository, commit string) File {
	f := File{Path: r.file(commit, e.path), At: e.at, Size: e.size, Proven: e.proven}
	if e.large() {
		f.SHA256 = e.tag
	} else {
		f.Git = e.tag
	}
	return f
}

// offerXet adds the hub's offer of its own transfer to the answer to a HEAD. The Python client takes
// very large files in no other way.
func (h *Hub) offerXet(r *http.Request, rt route, to http.Header) error {
	resp, err := h.client.ask(r.Context(), http.MethodHead, rt.file(rt.revision, rt.path), authorization(r))
	if err != nil {
		return err
	}
	_ = resp.Body.Close()
	for name, values := range resp.Header {
		if name == "Link" || strings.HasPrefix(name, "X-Xet-") {
			to[name] = values
		}
	}
	return nil
}

// notFound returns the answer for a file that a commit does not have.
func notFound(commit string) *answer {
	return &answer{status: http.StatusNotFound, body: []byte("Entry not found"), header: http.Header{
		"X-Error-Code": {"EntryNotFound"}, "X-Error-Message": {"Entry not found"}, "X-Repo-Commit": {commit},
	}}
}
