package origin

import (
	"context"
	"net/http"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
)

// Harbor's retention rules can delete the images that nobody has pulled lately. Harbor counts only
// a GET of a manifest that ends with 200, not a HEAD or a 304. The mesh needs no such request for
// an image that it has. So each node sends one extra GET on each day on which its clients pull the
// image.

const maxCountedPulls = 1 << 14

// harborService is the service in the challenges of every Harbor.
const harborService = "harbor-registry"

// harborPulls remembers which pulls Harbor has counted. It is safe for concurrent use.
type harborPulls struct {
	isHarbor *lru.Cache[string, bool] // for each registry that has responded
	counted  *lru.Cache[dailyPull, struct{}]
}

type dailyPull struct {
	registry, repository string
	manifest             digest.Digest
	day                  string // in UTC
}

func newHarborPulls() harborPulls {
	return harborPulls{lrucache.New[string, bool](maxRegistries), lrucache.New[dailyPull, struct{}](maxCountedPulls)}
}

func pullToday(registry, repository string, manifest digest.Digest) dailyPull {
	return dailyPull{registry, repository, manifest, time.Now().UTC().Format(time.DateOnly)}
}

// recognize finds out from the header of a response whether the registry is Harbor. Harbor's
// challenges have fixed names.
func (h harborPulls) recognize(registry string, header http.Header) {
	challenges := header.Values("WWW-Authenticate")
	bearer, _ := bearerChallenge(challenges)
	if bearer["service"] == harborService || strings.EqualFold(header.Get("WWW-Authenticate"), `Basic realm="harbor"`) {
		h.isHarbor.Add(registry, true)
	}
	h.isHarbor.ContainsOrAdd(registry, false)
}

// isKnownHarbor reports whether a challenge of a registry has shown that it is Harbor.
func (h harborPulls) isKnownHarbor(registry string) bool {
	harbor, _ := h.isHarbor.Get(registry)
	return harbor
}

// note inspects a registry's response to q, and records it if Harbor has counted it as a pull.
func (h harborPulls) note(q *query, resp *http.Response) {
	h.recognize(q.ep.name, resp.Header)
	if !h.isKnownHarbor(q.ep.name) || resp.StatusCode != http.StatusOK {
		return
	}
	_, manifest := q.manifestReference()
	d, err := digest.Parse(resp.Header.Get("Docker-Content-Digest"))
	if manifest && q.method == http.MethodGet && err == nil {
		h.counted.Add(pullToday(q.ep.name, q.repository, d), struct{}{})
	}
}

// recognizingTransport looks for Harbor in the responses that Client.Direct passes on. Clients that
// bring their own tokens cause no other challenge.
type recognizingTransport struct {
	direct
	pulls harborPulls
}

// RoundTrip implements http.RoundTripper.
func (t recognizingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.direct.RoundTrip(r)
	if err == nil {
		t.pulls.recognize(t.ep.name, resp.Header)
	}
	return resp, err
}

// NotePull is called when a client has got the manifest d with these parts. It reports whether
// ReportPull should follow. The entries of an index need no report of their own, because Harbor keeps
// them with the index.
func (c *Client) NotePull(ref oci.Ref, d digest.Digest, parts []oci.Part) (report bool) {
	registry := oci.Canonical(ref.Registry)
	if harbor, known := c.pulls.isHarbor.Get(registry); known && !harbor {
		return false
	}
	for _, part := range parts {
		if part.Manifest {
			c.pulls.counted.Add(pullToday(registry, ref.Repository, part.Digest), struct{}{})
		}
	}
	return !c.pulls.counted.Contains(pullToday(registry, ref.Repository, d))
}

// ReportPull makes Harbor count a pull by repeating r, a client's GET of the manifest d. It does
// nothing for other registries. It makes one attempt, and a 429 to it delays no other request.
func (c *Client) ReportPull(ctx context.Context, r Request, d digest.Digest) error {
	q, err := c.requestQuery(r)
	if err != nil {
		return err
	}
	if r.Authorization == "" && len(c.hostMirrorsFor(q)) > 0 {
		return nil // the registry would not see the pull without meshd either
	}
	if c.limits.active(q) != nil || !c.isHarbor(ctx, q.ep) {
		return nil
	}
	q.patience = headerTimeout
	if addresses := q.ep.order(time.Now()); len(addresses) > 0 {
		q = q.at(addresses[0], false)
	}
	a, err := c.attempt(ctx, q)
	if err != nil {
		return err
	}
	a.drain()
	c.pulls.counted.Add(pullToday(q.ep.name, q.repository, d), struct{}{})
	return nil
}

// isHarbor reports whether a registry is Harbor. If other nodes have resolved all tags, the
// registry has never responded to this node. Then isHarbor asks it once at /v2/.
func (c *Client) isHarbor(ctx context.Context, ep *endpoint) bool {
	known, _ := c.pulls.isHarbor.ContainsOrAdd(ep.name, false)
	if !known && ep.base.Host != dockerHubAPI && !c.hasOtherSources(ep) {
		c.answers(ctx, ep)
	}
	return c.pulls.isKnownHarbor(ep.name)
}
