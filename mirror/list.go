package mirror

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/access"
	"github.com/meshd-project/meshd/seed/origin"
)

// listMax is the maximum size of a tag list or an index of referrers, in bytes.
const listMax = 16 << 20

// listing is a registry's list, passed on as it is. Callers share it and do not change it.
type listing struct {
	data   []byte
	header http.Header // Content-Type, Link, OCI-Filters-Applied, Warning; nil for a remembered 404
}

// listHeaders are the headers of the registry's answer that the client gets. Link is changed by
// rewriteLink before.
var listHeaders = []string{"Content-Type", "Link", "OCI-Filters-Applied"}

// serveList answers tags/list and referrers. It always asks the registry, with the client's
// credentials: lists change, and the answer shows that the client may read them. In an outage the
// last list of referrers serves.
func (m *Mirror) serveList(w http.ResponseWriter, r *http.Request, rq request) error {
	path := "tags/list"
	if rq.endpoint == endpointReferrers {
		path = "referrers/" + rq.digest.String()
	}
	if query := originQuery(rq.query); query != "" {
		path += "?" + query
	}
	l, _, err := access.AnswerOr(r.Context(), m.access, rq.caller, func(ctx context.Context) (listing, error) {
		return m.askList(ctx, rq.caller, path, acceptOf(r.Header))
	}, func(ctx context.Context, err error) (listing, error) {
		if rq.loginNext && oci.IsLimit(err) {
			return listing{}, err
		}
		return m.manifests.staleList(ctx, rq.caller, path, err)
	})
	if err != nil {
		return err
	}
	if l.header == nil {
		return errNoReferrers
	}
	h := w.Header()
	for name, values := range l.header {
		h[name] = values
	}
	if link := l.header.Get("Link"); link != "" {
		h.Del("Link")
		if next, ok := rewriteLink(link, r.URL.EscapedPath(), rq.query.Get("ns")); ok {
			h.Set("Link", next)
		}
	}
	return m.writeAll(w, r, int64(len(l.data)), l.data)
}

// askList asks the registry for a list. target is a path with its query.
func (m *Mirror) askList(ctx context.Context, c caller, target, accept string) (listing, error) {
	key := m.hasher.Sum("list", c.Auth, c.Ref.Registry, c.Ref.Repository, target, accept)
	// Some registries refuse lists to clients that may pull: a 401 is cached for this list only.
	return access.AskOnce(ctx, m.access, m.lists, c, key, access.OneQuestion, func(ctx context.Context) (listing, error) {
		path, query, _ := strings.Cut(target, "?")
		l, err := m.fetchList(ctx, origin.Request{
			Ref: c.Ref, Method: http.MethodGet, Path: path, RawQuery: query,
			Header: http.Header{"Accept": {accept}}, Authorization: c.Auth,
		})
		whole := l.data
		if l.header.Get("Link") != "" {
			whole = nil
		}
		if subject, ok := subjectOf(target); ok {
			err = m.access.CheckPage(ctx, c, subject, err)
		}
		m.manifests.noteReferrers(c, target, whole, err)
		return l, err
	})
}

func (m *Mirror) fetchList(ctx context.Context, req origin.Request) (listing, error) {
	m.stats.add(&m.stats.OriginAsks, 1)
	resp, err := m.origin.do(ctx, req)
	if err != nil {
		return listing{}, fmt.Errorf("get %s of %s: %w", req.Path, req.Ref, err)
	}
	defer resp.Body.Close()
	switch {
	case oci.IsHTML(resp.Header) && strings.HasPrefix(req.Path, "referrers/"):
		// Registries without this API lead to a sign-in page.
		return listing{}, fmt.Errorf("get %s of %s: %w", req.Path, req.Ref, errNoReferrers)
	case oci.IsHTML(resp.Header):
		return listing{}, fmt.Errorf("get %s of %s: %w", req.Path, req.Ref, oci.ErrPage)
	}
	data, err := readAll(resp, listMax)
	if err != nil {
		return listing{}, err
	}
	l := listing{data: data, header: http.Header{"Content-Type": {"application/json"}}}
	for _, name := range listHeaders {
		if v := resp.Header.Get(name); v != "" {
			l.header.Set(name, v)
		}
	}
	setWarnings(l.header, warningsOf(resp.Header))
	return l, nil
}

// originQuery returns the client's query without ns, which is for the mirror.
func originQuery(q url.Values) string {
	rest := make(url.Values, len(q))
	for name, values := range q {
		if name != "ns" {
			rest[name] = values
		}
	}
	return rest.Encode()
}

// rewriteLink makes the registry's link to the next page lead to this mirror: it has the path that
// the client used, the registry's query, and the client's ns.
func rewriteLink(link, path, ns string) (string, bool) {
	target, params, ok := strings.Cut(link, ">")
	target, bracket := strings.CutPrefix(strings.TrimSpace(target), "<")
	if !ok || !bracket || !strings.Contains(params, "next") {
		return "", false
	}
	u, err := url.Parse(target)
	if err != nil {
		return "", false
	}
	q, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return "", false
	}
	q.Del("ns")
	if ns != "" {
		q.Set("ns", ns)
	}
	return "<" + path + "?" + q.Encode() + `>; rel="next"`, true
}
