package origin

import (
	"crypto/x509"
	"fmt"
	"slices"
	"sync"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// maxHostEndpoints is how many registries keep connections that were made with the host's settings.
const maxHostEndpoints = 256

// hostEndpoints has the endpoints of the registries for which Config.HostAccess has settings.
type hostEndpoints struct {
	dial  dialer
	mu    sync.Mutex                       // held while an entry is replaced
	known *lru.Cache[string, hostEndpoint] // by the registry's name and address
}

type hostEndpoint struct {
	access string // the hostmirrors.Access from which ep was made, as text
	ep     *endpoint
}

// withHostAccess returns ep with the settings that the host's runtimes have for its registry now.
func (c *Client) withHostAccess(ep *endpoint) *endpoint {
	if c.cfg.HostAccess == nil {
		return ep
	}
	access := ep.applicable(c.cfg.HostAccess(ep.name, ""))
	if len(access.CAs) == 0 && !access.IsInsecure() {
		return ep
	}
	hosts := &c.hostEndpoints
	hosts.mu.Lock()
	defer hosts.mu.Unlock()
	key := ep.name + " " + ep.base.String()
	old, found := hosts.known.Get(key)
	if old.access == fmt.Sprint(access) {
		return old.ep
	}
	made, err := c.newHostEndpoint(ep, access)
	if err != nil { // the operator's own files are being written, and ep has their old content
		return ep
	}
	if found {
		old.ep.closeIdle()
	}
	hosts.known.Add(key, hostEndpoint{fmt.Sprint(access), made})
	return made
}

// applicable returns those of the host's settings that the operator's settings do not overrule.
func (ep *endpoint) applicable(access hostmirrors.Access) hostmirrors.Access {
	if ep.configured {
		access.Unchecked, access.HTTP = false, false
	}
	if ep.settings.CA != "" {
		access.CAs = nil
	}
	return access
}

func (c *Client) newHostEndpoint(ep *endpoint, access hostmirrors.Access) (*endpoint, error) {
	checked, err := c.hostEndpoints.connect(*ep, ep.settings, access)
	if err != nil || !access.IsInsecure() {
		return checked, err
	}
	unchecked, err := c.hostEndpoints.connect(*ep, Registry{Insecure: access.Unchecked}, access)
	if err != nil {
		return nil, err
	}
	out := *checked
	out.allowHTTP = true
	out.insecure = &insecureRegistry{
		checked: checked, unchecked: unchecked, mayLackTLS: access.HTTP, accessOf: c.cfg.HostAccess, contacts: &c.contacts,
	}
	return &out, nil
}

// connect returns a copy of ep whose connections use the certificates of r and of the host.
func (hs *hostEndpoints) connect(ep endpoint, r Registry, access hostmirrors.Access) (*endpoint, error) {
	made, err := renewed.New(r.connector(hs.dial, access), slices.Concat(r.files(), access.CAs)...)
	if err != nil {
		return nil, err
	}
	ep.connections = made.Get
	ep.unverified = r.Insecure
	return &ep, nil
}

func (hs *hostEndpoints) closeIdle() {
	for _, h := range hs.known.Values() {
		h.ep.closeIdle()
	}
}

// hostAuthorities returns the system's authorities and those in files. It skips damaged files, as
// Docker does.
func hostAuthorities(files []string) *x509.CertPool {
	pool := systemAuthorities()
	for _, file := range files {
		if err := addAuthorities(pool, file); err != nil {
			log.Warnw("ignoring a CA of this host", "file", file, "err", err)
		}
	}
	return pool
}
