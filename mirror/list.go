package mirror

import (
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names"
)

// serveList answers tags/list and referrers. It always asks the registry, with the client's
// credentials: lists change, and the answer shows that the client may read them. In an outage the
// last list of referrers serves.
func (m *Mirror) serveList(w http.ResponseWriter, r *http.Request, rq request) error {
	var l names.List
	var err error
	switch {
	case rq.endpoint != endpointReferrers:
		l, err = m.names.Tags(r.Context(), rq.caller, originQuery(rq.query), acceptOf(r.Header))
	case rq.client == hostmirrors.Docker:
		l, err = m.names.ReferrersForDocker(r.Context(), rq.forNames(r))
	default:
		l, err = m.names.Referrers(r.Context(), rq.forNames(r))
	}
	if err != nil {
		return err
	}
	if l.Basis == (names.Basis{}) {
		m.noteAccepted(rq)
	}
	h := w.Header()
	maps.Copy(h, l.Header)
	setStaleHeaders(h, l.Basis)
	if link := l.Header.Get("Link"); link != "" {
		h.Del("Link")
		if next, ok := rewriteLink(link, r.URL.EscapedPath(), rq.query.Get("ns")); ok {
			h.Set("Link", next)
		}
	}
	return m.writeAll(w, r, int64(len(l.Data)), l.Data)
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
