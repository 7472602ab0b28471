package proxy

import (
	"cmp"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
)

// Registry is a registry that goes through the mesh unless a rule says otherwise.
type Registry struct {
	// Name is the registry's name in image references: docker.io, harbor.example:8443.
	Name string
	// URLs are the addresses of the registry. Requests to them count as requests to the registry.
	URLs []string
}

// dockerHub lists the names of Docker Hub.
var dockerHub = []string{"docker.io", "index.docker.io", dockerHubAPI}

// dockerHubAPI is where Docker pulls from Docker Hub. It uses the other names for searches.
const dockerHubAPI = "registry-1.docker.io"

// policy decides what happens to the target of a request. It is safe for concurrent use.
type policy struct {
	rules      []Rule
	registries map[string]string // registry name by each name and address (target.registry)
	hosts      []string          // hosts of registries and their addresses; they may be on loopback
	ports      []string          // allowed besides 443 and, without TLS, 80
	proxied    func() []string   // Config.Proxied; may be nil
}

func newPolicy(rules []Rule, registries []Registry) (*policy, error) {
	p := &policy{rules: rules, registries: map[string]string{}}
	for _, r := range registries {
		names := []string{r.Name}
		if slices.Contains(dockerHub, r.Name) {
			names = dockerHub
		}
		for _, name := range names {
			if err := p.add(r.Name, name); err != nil {
				return nil, err
			}
		}
		for _, s := range r.URLs {
			u, err := url.Parse(s)
			if err != nil {
				return nil, fmt.Errorf("registry %s: invalid address", r.Name) // err quotes the address
			}
			if err := p.add(r.Name, u.Host); err != nil {
				return nil, err
			}
		}
	}
	return p, nil
}

// add adds a name or address of a registry. If two registries share one, the first keeps it.
func (p *policy) add(registry, name string) error {
	t, err := parseTarget(name, "")
	if err != nil {
		return fmt.Errorf("registry %s: %q: %w", registry, name, err)
	}
	if _, known := p.registries[t.registry()]; !known {
		p.registries[t.registry()] = registry
	}
	p.hosts = append(p.hosts, t.host)
	if t.port != "" {
		p.ports = append(p.ports, t.port)
	}
	return nil
}

// decision says what happens to the requests for a target.
type decision struct {
	target
	action   Action // Mesh or Direct
	registry string // the registry's name, if action is Mesh
	named    bool   // the configuration names the host, which may therefore be on loopback
	local    bool   // the client is on this machine
	bySetup  bool   // the registry is one of Config.Proxied
}

// decide returns what happens to the target t of a request. from is the client's address. Port 443
// is always allowed, and so is defaultPort unless it is "". The error is a *refusal.
func (p *policy) decide(t target, defaultPort, from string) (decision, error) {
	d := decision{target: t, named: slices.Contains(p.hosts, t.host), local: onThisMachine(from)}
	registry, listed := p.registries[t.registry()]
	portAllowed := t.port == "443" || t.port == defaultPort || slices.Contains(p.ports, t.port)
	if proxied := p.proxiedFor(d); len(proxied) > 0 {
		// The client sends everything here, and trusts the node's CA only for these registries.
		name := nameAmong(proxied, t)
		registry = cmp.Or(registry, name)
		listed = name != ""
		d.bySetup = listed
		portAllowed = true
	}
	for _, r := range p.rules {
		matches, port := r.match(t)
		if !matches {
			continue
		}
		if r.action == Refuse {
			return d, refusef(http.StatusForbidden, "the rule %s refuses %s", r, t)
		}
		d.action = r.action
		portAllowed = portAllowed || port
		d.named = d.named || r.regexp == nil
		break
	}
	switch {
	case d.action == 0 && listed:
		d.action = Mesh
	case d.action == 0 && !d.local:
		return d, refusef(http.StatusForbidden, "%s: clients on other machines reach only registries and hosts of the setting proxy-rule", t)
	case d.action == 0:
		d.action = Direct
	}
	if !portAllowed {
		return d, refusef(http.StatusForbidden, "port %s is not open: add %s=direct to the setting proxy-rule", t.port, t)
	}
	if d.action == Mesh {
		d.registry = cmp.Or(registry, t.registry())
	}
	return d, nil
}

// proxiedFor returns the registries of Config.Proxied, if they count for the client.
func (p *policy) proxiedFor(d decision) []string {
	if p.proxied == nil || !d.local {
		return nil
	}
	return p.proxied()
}

// nameAmong returns the registry whose API is at t, or "" if there is none.
func nameAmong(registries []string, t target) string {
	for _, name := range registries {
		api := name
		if slices.Contains(dockerHub, name) {
			name, api = dockerHub[0], dockerHubAPI
		}
		at, err := parseTarget(api, "")
		if err == nil && at.registry() == t.registry() {
			return name
		}
	}
	return ""
}

// onThisMachine reports whether a client's address is loopback.
func onThisMachine(remote string) bool {
	a, err := netip.ParseAddrPort(remote)
	return err == nil && a.Addr().Unmap().IsLoopback()
}

// UsesMesh reports whether a client on this machine gets a registry's images from the mesh.
func (p *Proxy) UsesMesh(registry string) bool {
	if registry == dockerHub[0] {
		registry = dockerHubAPI
	}
	t, err := parseTarget(registry, "443")
	if err != nil {
		return false
	}
	d, err := p.policy.decide(t, "", "127.0.0.1:0")
	return err == nil && d.action == Mesh
}
