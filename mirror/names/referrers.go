package names

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names/grants"
	"github.com/meshd-project/meshd/mirror/origin"
)

// Some clients ask for the referrers of a manifest during a pull, and fail on any error but a 404.
// So in an outage they get the registry's last response, as they do for a tag. No response is ever
// made up, because an empty list or a 404 would hide signatures.

// ListMax is the maximum size of a list of tags or referrers, in bytes.
const ListMax = 16 << 20

// ErrNoReferrers means that the registry has no API for referrers. On a 404, clients read the tag
// that lists them.
var ErrNoReferrers error = oci.NoOutage("the registry does not list referrers")

// List is a registry's list. Callers share it and do not change it.
type List struct {
	Data   []byte
	Header http.Header // listHeaders and Warning
	Basis
}

var listHeaders = []string{"Content-Type", "Link", "OCI-Filters-Applied"}

// savedList is a list of referrers as it is stored. The list is wrapped, so that the cache does not
// take it for the index of an image. Referrers is nil if the list is too long to be stored.
type savedList struct {
	Referrers []byte `json:"referrers"`
}

const typeSavedList = "application/vnd.meshd.referrers.v1+json"

func (l List) isStorable() bool {
	return len(l.Data) > 0 && len(l.Data) <= maxPrivateSize && l.Header.Get("Link") == ""
}

// saved returns a list of referrers as it is stored.
func (l List) saved() Document {
	if !l.isStorable() {
		l.Data = nil
	}
	data, _ := json.Marshal(savedList{l.Data}) // bytes always marshal
	return newDocument(digest.FromBytes(data), typeSavedList, data)
}

// Tags returns a page of a repository's list of tags. Only the registry can give that. Some
// registries refuse it to clients that may pull, so a refusal counts for the list only.
func (r *Resolver) Tags(ctx context.Context, c Caller, query, accept string) (List, error) {
	return askOnce(ctx, r, c, fmt.Sprintln("tags", query, accept), r.lookups.Add(1), oneQuestion, func(ctx context.Context) (List, error) {
		q := Query{Name: Name{Ref: c.Ref, Filter: query}, Auth: c.Auth, Accept: accept}
		return r.fetchList(ctx, r.withDecision(q), "tags/list")
	})
}

// Referrers returns the list of referrers, if the client may have it.
func (r *Resolver) Referrers(ctx context.Context, q Query) (List, error) {
	q.lookup = r.newLookup(q.Name)
	l, _, err := answerOr(ctx, r, q.Auth, q.Name, func(ctx context.Context) (List, error) {
		return r.askList(ctx, q)
	}, func(ctx context.Context, cause error) (List, error) {
		if !q.Valid() { // a later page
			return List{}, cause
		}
		var saved savedList
		switch doc, err := r.inOutage(ctx, q, cause); {
		case err != nil || doc.missing:
			return List{}, err
		case json.Unmarshal(doc.Data, &saved) != nil || saved.Referrers == nil:
			return List{}, cause
		default:
			return List{saved.Referrers, http.Header{"Content-Type": {v1.MediaTypeImageIndex}, "Warning": doc.Warnings}, doc.Basis}, nil
		}
	})
	if err == nil && l.Header == nil {
		err = ErrNoReferrers
	}
	return l, err
}

// askList asks the registry for referrers, and records its response.
func (r *Resolver) askList(ctx context.Context, q Query) (List, error) {
	l, err := askOnce(ctx, r, q.caller(), fmt.Sprintln(q.Kind, q.background, q.Digest, q.Filter, q.Runtime, q.Accept), q.lookup, oneQuestion, func(ctx context.Context) (List, error) {
		q := r.withDecision(q)
		at := r.clock.now()
		l, err := r.fetchList(ctx, q, "referrers/"+q.Digest.String())
		err = r.classify(ctx, q.Auth, q.Name, err)
		switch {
		case !q.Valid():
		case err == nil:
			r.noteList(q, l, at)
		case isRefusedToken(q.Auth, err):
			r.refused(ctx, q, err)
		case isRefusal(err), errors.Is(err, ErrNoReferrers):
			r.referrersRefused(ctx, q, err)
		}
		return l, err
	})
	if q.Valid() {
		r.passOn(q, err)
	}
	return l, err
}

// noteList records a list of referrers. If it has changed, the lists with other filters may have
// too, so the registry is asked for those that this node remembers.
func (r *Resolver) noteList(q Query, l List, at time.Time) {
	doc := l.saved()
	before := r.records.get(q.Name).Digest
	r.noteReadable(q.Ref)
	r.keep(q.caller(), doc)
	r.allowed(q, doc, at)
	if doc.Digest == before {
		return // the list has not changed
	}
	if before == "" && l.isStorable() && len(oci.Parts(l.Data)) == 0 {
		return // a first list that is empty does not count as a change
	}
	for _, rec := range r.records.in(q.Ref) {
		other := q
		other.Filter = rec.Name.Filter
		other.lookup = 0
		if other.Name == rec.Name && at.Sub(rec.At) > time.Second {
			r.renewals.start(r.ledger.key(q.Auth, rec.Name), func(ctx context.Context) error { return r.check(ctx, other, urgent) })
		}
	}
}

// retireList handles the news that a list of referrers has changed. This node's own list may hide
// a signature, so the node stops serving that list until it has read the new one from the
// registry. News from any node counts, trusted or not, because it can only take a list away.
func (r *Resolver) retireList(n Name, theirs Resolution) {
	_, aboutReferrers := n.Subject()
	own := r.records.get(n)
	differs := theirs.Version != Hash{} && !theirs.isSameVersion(own.Resolution)
	if !aboutReferrers || !differs || !theirs.At.After(own.At) {
		return
	}
	newer := Resolution{Version: theirs.Version, At: theirs.At}
	if own.At.IsZero() { // other hosts may still have an old list, see SharedReport
		heard, _ := r.heardLists.Peek(n)
		r.heardLists.Add(n, heard.merge(newer))
		return
	}
	r.learn(n, newer, nil)
	for _, rec := range r.records.in(n.Ref) {
		sameSubject := rec.Name.Kind == Referrers && rec.Name.Digest == n.Digest
		if sameSubject && rec.Name.Filter != n.Filter {
			r.learn(rec.Name, Resolution{Version: Target{Digest: unknownDigest}.Version(), At: theirs.At}, nil)
		}
	}
}

// referrersRefused records a refusal of referrers, which ends no record of an image. If the caller may
// still read their subject, a 404 means that there are none.
func (r *Resolver) referrersRefused(ctx context.Context, q Query, err error) {
	missing := oci.IsGone(err) || errors.Is(err, ErrNoReferrers)
	if !missing || !r.mayReadSubject(ctx, q) {
		r.refusedAlone(q.Auth, q.Name)
		return
	}
	at := r.clock.now()
	if !errors.Is(err, origin.ErrFromMirror) {
		q.Runtime = hostmirrors.NoRuntime // the registry's own response counts for all clients
	}
	r.learn(q.Name, NewResolution(Target{Missing: true}, at, q.Auth == anonymous), nil)
	if q.Auth != anonymous {
		r.ledger.save(q.Auth, q.Name, grants.Entry{Allowed: at})
		r.noteHeld(q.Name, at)
		r.tellGrants(q.Auth, q.Name)
	}
}

// mayReadSubject reports whether a caller may read the manifest whose referrers have got a 404. The
// registry may be hiding them. So it is asked again if the caller's grant is not fresh, or if there
// was a list before.
func (r *Resolver) mayReadSubject(ctx context.Context, q Query) bool {
	subject, _ := q.Subject()
	_, reader := r.ledger.own(q.Auth, subject)
	_, fresh := r.ledger.fresh(q.Auth, subject)
	if !reader || fresh && r.records.get(q.Name).Digest == "" {
		return reader
	}
	_, err := r.ask(ctx, headOf(q.Auth, subject, q.by))
	return err == nil
}

func (r *Resolver) fetchList(ctx context.Context, q Query, path string) (List, error) {
	r.stats.originAsks.Add(1)
	resp, err := r.registries.Do(ctx, origin.Request{
		Ref: q.Ref, Method: http.MethodGet, Path: path, RawQuery: q.Filter, Header: http.Header{"Accept": {q.Accept}}, Authorization: q.Auth,
		Runtime: q.Runtime, Background: q.background, Decision: q.decision,
	})
	if err != nil {
		return List{}, fmt.Errorf("get %s of %s: %w", path, q.Ref, err)
	}
	defer resp.Body.Close()
	switch {
	case oci.IsHTML(resp.Header) && strings.HasPrefix(path, "referrers/"):
		// Registries without this API lead to a sign-in page.
		return List{}, fmt.Errorf("get %s of %s: %w", path, q.Ref, ErrNoReferrers)
	case oci.IsHTML(resp.Header):
		return List{}, fmt.Errorf("get %s of %s: %w", path, q.Ref, oci.ErrPage)
	}
	l := List{Header: http.Header{"Content-Type": {"application/json"}, "Warning": WarningsOf(resp.Header)}}
	for _, name := range listHeaders {
		if v := resp.Header.Get(name); v != "" {
			l.Header.Set(name, v)
		}
	}
	l.Data, err = readAll(resp, ListMax)
	return l, err
}
