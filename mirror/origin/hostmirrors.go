package origin

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// hostMirrors has the mirrors from Config.HostMirrors that requests have used.
type hostMirrors struct {
	dial  dialer
	known *lru.Cache[hostmirrors.Mirror, *hostMirror]
}

// hostMirror is a mirror that a runtime of this host would ask if there were no meshd.
type hostMirror struct {
	mu    sync.Mutex // guards what follows
	ep    *endpoint  // nil until its settings could be read
	err   error      // why they could not
	state *mirror    // set together with ep
}

// HostMirror is the state of one of the host's mirrors.
type HostMirror struct {
	URL string
	Err error // why the last request skipped the mirror; nil if it only lacked the content
}

// HostMirrors returns the host's mirrors that requests have used.
func (c *Client) HostMirrors() (out []HostMirror) {
	for _, m := range c.hostMirrors.known.Keys() {
		if h, ok := c.hostMirrors.known.Peek(m); ok {
			out = append(out, HostMirror{m.URL, h.problem()})
		}
	}
	slices.SortFunc(out, func(a, b HostMirror) int { return cmp.Compare(a.URL, b.URL) })
	return out
}

// TagMirrors returns the host's mirrors at which a runtime resolves the tags of a registry.
func (c *Client) TagMirrors(registry string, runtime hostmirrors.Runtime) []hostmirrors.Mirror {
	ep, err := c.endpoint(registry)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(c.hostMirrorsAt(ep, runtime), func(m hostmirrors.Mirror) bool { return !m.Tags })
}

// HostRuntime returns the first runtime that has TagMirrors for a registry, or NoRuntime. The node
// resolves tags as that runtime does when it prepares images for this host.
func (c *Client) HostRuntime(registry string) hostmirrors.Runtime {
	for _, runtime := range hostmirrors.Runtimes() {
		if len(c.TagMirrors(registry, runtime)) > 0 {
			return runtime
		}
	}
	return hostmirrors.NoRuntime
}

// hostMirrorsFor returns the host's mirrors that may answer q. They get pulls only. Content has a
// digest, so the mirrors of all runtimes may send it. A tag or a list of referrers has none, so only
// the mirrors of the client's own runtime may say what it is.
func (c *Client) hostMirrorsFor(q *query) []hostmirrors.Mirror {
	if q.asksForReferrers() {
		return slices.DeleteFunc(c.TagMirrors(q.ep.name, q.runtime), func(m hostmirrors.Mirror) bool { return !m.Referrers })
	}
	_, manifest := q.manifestReference()
	beforePush := q.blob && q.final404
	if pull := (manifest || q.blob) && q.replayable() && !beforePush; !pull {
		return nil
	}
	if manifest && !q.hasDigest() {
		return c.TagMirrors(q.ep.name, q.runtime)
	}
	return c.HostMirrorsOf(q.ep.name)
}

// HostMirrorsOf returns the host's mirrors from which this node reads the content of a registry.
func (c *Client) HostMirrorsOf(registry string) (out []hostmirrors.Mirror) {
	ep, err := c.endpoint(registry)
	if err != nil {
		return nil
	}
	for _, runtime := range hostmirrors.Runtimes() {
		for _, m := range c.hostMirrorsAt(ep, runtime) {
			if m.Content && !slices.ContainsFunc(out, func(other hostmirrors.Mirror) bool { return other.URL == m.URL }) {
				out = append(out, m)
			}
		}
	}
	return out
}

// hostMirrorsAt returns a runtime's mirrors for the registry of ep. It returns none if the
// operator has configured addresses or mirrors for that registry.
func (c *Client) hostMirrorsAt(ep *endpoint, runtime hostmirrors.Runtime) (out []hostmirrors.Mirror) {
	if c.cfg.HostMirrors == nil || runtime == hostmirrors.NoRuntime || len(ep.addresses) > 1 || *ep.base != *defaultBase(ep.name) {
		return nil
	}
	for _, m := range c.cfg.HostMirrors(ep.name, runtime) {
		base, err := ParseAddress(m.URL)
		if err == nil && base.Path == apiRoot {
			name := oci.Canonical(base.Host)
			own := m.Own || name == ep.name
			if own && (base.Scheme == "https" || !ep.configured) {
				break // the registry itself, which gets the client's login
			}
			if name != ep.name && m.Server && m.Default && name == oci.DockerHub {
				break // Docker Hub is never a cache for other registries, unlike a company's registry
			}
		}
		out = append(out, m)
	}
	return out
}

// hostSources returns the host's mirrors as sources for q.
func (c *Client) hostSources(q *query) (out []*source) {
	reference, manifest := q.manifestReference()
	for _, m := range c.hostMirrorsFor(q) {
		h := new(hostMirror)
		if known, ok, _ := c.hostMirrors.known.PeekOrAdd(m, h); ok {
			h = known
		}
		ep, state := h.open(c, m)
		if ep == nil {
			continue
		}
		there := q.atMirror(ep.addresses[0])
		there.ep = ep
		if m.Namespace {
			values := there.url.Query()
			values.Set("ns", q.ep.name)
			there.url.RawQuery = values.Encode()
		}
		if m.Server && !m.Default && manifest && !q.hasDigest() {
			there.replacesRegistry, there.moreAddresses = true, false
		}
		out = append(out, &source{q: there, mirror: state, final404: q.runtime == hostmirrors.Docker && m.Referrers && oci.IsReferrersTag(reference)})
	}
	return out
}

// open returns how to reach the mirror, and its state. Both are nil if its settings cannot be read.
func (h *hostMirror) open(c *Client, m hostmirrors.Mirror) (*endpoint, *mirror) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ep != nil {
		return h.ep, h.state
	}
	_, name, _ := strings.Cut(m.URL, "://")
	ep, err := newEndpoint(c.cfg, c.hostMirrors.dial, name, Registry{URL: m.URL, CA: m.CA, Insecure: m.Insecure})
	if err != nil && h.err == nil {
		log.Warnw("cannot read through a mirror of this host", "addr", m.URL, "err", err)
	}
	if h.err = err; err == nil {
		ep.tunnels = c.tunnels
		h.ep, h.state = ep, newMirror(m.URL, ep)
	}
	return h.ep, h.state
}

func (h *hostMirror) problem() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.state == nil {
		return h.err
	}
	return h.state.lastProblem()
}

func (hs *hostMirrors) closeIdle() {
	for _, h := range hs.known.Values() {
		h.mu.Lock()
		if h.ep != nil {
			h.ep.connections().closeIdle()
		}
		h.mu.Unlock()
	}
}
