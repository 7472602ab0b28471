package history

import (
	"slices"
	"strings"
	"time"

	"github.com/meshd-project/meshd/mirror/outcome"
)

const (
	// returnTimeout is how long a refused client may take to return with credentials.
	returnTimeout = 3 * time.Second
	// bypassWarning is how long Bypasses reports a pull.
	bypassWarning = 24 * time.Hour
	maxBypasses   = 8   // registries that Bypasses returns
	maxRoutes     = 256 // in Pulls.lastPrivate
)

// refusal says that a client was refused, and may have gone on to the registry. It is zero if not.
type refusal struct {
	why     outcome.Bypass
	status  int
	at      time.Time // when the image itself was refused; zero if only parts of it were
	final   bool      // the client has not returned with credentials in time
	noTypo  bool      // as in outcome.Outcome, of any request
	counted bool      // the pull is in the Totals as a bypassed one
}

// add records a refused request. The first reason counts, because a client whose login header was
// refused returns without any credentials.
func (r *refusal) add(o *outcome.Outcome, now time.Time) {
	if r.why == "" {
		r.why = o.Bypass
		r.status = o.Status
	}
	if o.Resolves && r.at.IsZero() {
		r.at = now
	}
	r.noTypo = r.noTypo || o.NoTypo
}

// cause says in words why the client was refused, if it is not known to have bypassed the node.
func (r *refusal) cause() string {
	if r.why == outcome.HeaderRefused {
		return "the name is wrong, or the login in the client's hosts.toml may not read it"
	}
	return "the name is wrong, or the image is private and the client sent meshd no credentials"
}

// isOnlyRefused reports whether every request of the pull has sent the client on to the registry.
func (c *current) isOnlyRefused() bool {
	return c.refusal.why != "" && !c.served && len(c.problems) == 0
}

// countBypass makes a refusal final once its client has had the time to return with credentials.
// It then counts the pull as bypassed, unless the repository may be misspelt. Pulls.mu is held.
func (p *Pulls) countBypass(c *current, now time.Time) {
	r := &c.refusal
	if r.counted || r.at.IsZero() || now.Sub(r.at) < returnTimeout {
		return
	}
	if c.active > 0 || !c.isOnlyRefused() {
		return
	}
	r.final = true
	if r.noTypo {
		r.counted = true
		p.totals.add(now, Total{Bypassed: 1})
	}
}

// Bypass says that private pulls from a registry have not used this node.
type Bypass struct {
	Registry string
	Last     Pull
}

// Bypasses returns the registries with a recent bypassed pull, the newest first. It leaves a
// registry out if the same runtime has pulled a private image from it through this node since.
func (p *Pulls) Bypasses(now time.Time) (out []Bypass) {
	settled := make(map[route]bool)
	reported := make(map[string]bool) // registries
	for _, s := range p.Since(now.Add(-bypassWarning)) {
		r := routeOf(s.Client, s.Image)
		served, _ := p.lastPrivate.Peek(r)
		switch {
		case settled[r], reported[r.registry]:
		case s.Result == Done && !s.Public:
			settled[r] = true
		case s.Result == Bypassed && !served.After(s.Started):
			reported[r.registry] = true
			out = append(out, Bypass{r.registry, s})
		}
	}
	return out[:min(len(out), maxBypasses)]
}

// BypassTrouble says in a sentence whose pulls have bypassed this node within the last hour: "" if
// none has. It names registries, but no image.
func (p *Pulls) BypassTrouble(now time.Time) string {
	var registries []string
	for _, b := range p.Bypasses(now) {
		if now.Sub(b.Last.End()) < time.Hour {
			registries = append(registries, b.Registry)
		}
	}
	if len(registries) == 0 {
		return ""
	}
	return "private pulls from " + strings.Join(registries, ", ") + " have bypassed meshd"
}

// IsUsed reports whether a client has pulled through this node, as far as the history goes back.
func (p *Pulls) IsUsed() bool {
	return slices.ContainsFunc(p.Since(time.Time{}), func(s Pull) bool { return s.Result != Bypassed && s.Result != Refused })
}

// route is the way of one runtime to one registry. Each has its own settings and credentials.
type route struct{ runtime, registry string }

func routeOf(client, image string) route {
	registry, _, _ := strings.Cut(image, "/")
	runtime, _, _ := strings.Cut(client, "/")
	if runtime == "buildkit" {
		runtime = "docker"
	}
	return route{runtime, registry}
}
