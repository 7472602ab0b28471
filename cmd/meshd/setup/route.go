package setup

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// Way says where pulls go.
type Way string

// These are the ways that a pull can take. A route is Mesh only if the node has seen a request.
const (
	Mesh        Way = "mesh"
	NotChecked  Way = "not checked"
	AfterReload Way = "after the reload"
	Bypass      Way = "bypass"
	Fail        Way = "fail" // the client cannot go around the node
)

// MissesMesh reports whether it is known that pulls will not use the mesh, even after a reload.
func (w Way) MissesMesh() bool { return w == Bypass || w == Fail }

// Route says whether a client's pulls from a registry use the mesh, if they use the ordinary name.
type Route struct {
	Client string `json:"client"`
	// Variant is "rootless" or "service" for such a client, and User is set for the clients of the
	// user who has run sudo.
	Variant    string `json:"variant,omitempty"`
	User       string `json:"user,omitempty"`
	Registry   string `json:"registry"`
	Public     bool   `json:"public"` // whether PublicWay is Mesh
	Private    bool   `json:"private"`
	PublicWay  Way    `json:"public_way"`
	PrivateWay Way    `json:"private_way"`
	// BuildsBypass means that Private holds for pulls, but not for the base images of builds.
	BuildsBypass bool `json:"builds_bypass,omitempty"`
	// Command is a shell command that fixes the route, or "" if none is needed or known.
	Command string `json:"command,omitempty"`

	// LacksReferrers means that the client asks only the registry for attestations.
	LacksReferrers bool `json:"-"`

	why      string // the reason why some pulls bypass the mesh, or may fail
	advice   string // what to do, if there is no Command or if it is another user's
	unproved fault  // why a way is NotChecked, and how to check it
	proxied  bool   // the client cannot go around the node
	refused  bool   // the registry refuses login
	outdated bool   // the client's settings have changed since setup
	// shadowed means that real images come from another host first. A made-up image would still
	// reach the node, and prove nothing.
	shadowed bool
	// findsLogin means that the client would send its stored login to the registry, unless the
	// check gives it another one.
	findsLogin bool
	loggedIn   bool   // somebody on the host has a login for the registry
	login      string // the Authorization that all pulls send to meshd; "" if each has its own

	// The fields below supply the reason and the command once the check shows what the node has
	// seen, or what it cannot do.
	unread       fault  // applies if the files are right, and still no request arrives
	keepsLogin   string // the reason if no login arrives
	newLogin     string // the command that gives meshd a login, or replaces it
	proxy        string // "" for none
	proxyChanged bool   // since setup gave it to the node
	copyProxy    string // the command that gives the node this proxy
	certs        string // the folder with the registry's certificates
	sharedLogin  bool   // another registry gets the same login for meshd's address

	// insecure has the sources for which only a user's own file waives TLS. allowInsecure is the
	// command that lets the node do the same.
	insecure      []string
	allowInsecure string
	// loginMirror is the registry's path at the node, for which podman has stored the login. It is
	// set if podman first asks the node for another mirror's path, because a check would end at
	// that first request.
	loginMirror string
}

// fault is a reason for a bypass, and the command that fixes it.
type fault struct{ why, command string }

// router reads a client's files. They do not prove a route, but they name the reason for a bypass,
// and its remedy.
type router interface {
	// registries returns the names that the host's logins, settings and images have.
	registries() []string
	// rootsRegistries returns the names in the system's settings and images, which only root can
	// change.
	rootsRegistries() []string
	// route returns the unchecked route for a repository, or for the whole registry if repository
	// is "".
	route(registry, repository string) Route
}

// newRoute returns a route without a known fault. proxy is the client's proxy, and noted is the
// proxy that setup has given to the node. The function setup builds the setup commands for the
// client.
func newRoute(registry string, proxy, noted clientsetup.Proxy, setup func(args ...string) string) Route {
	return Route{
		Registry: registry, PublicWay: NotChecked, PrivateWay: NotChecked,
		proxy: proxyFor(proxy, registry, true), copyProxy: setup("--copy-proxy"),
		proxyChanged: proxy.IsSet() && noted.IsSet() && proxy != noted,
	}
}

func (r Route) withWays(public, private Way) Route {
	r.PublicWay, r.PrivateWay = public, private
	r.Public, r.Private = public == Mesh, private == Mesh
	return r
}

// faulty returns the route with a fault, and the command that fixes it.
func (r Route) faulty(why, command string) Route {
	r.why, r.Command = why, command
	return r
}

// onlyPublic returns the route on which private pulls bypass the mesh.
func (r Route) onlyPublic(why, command string) Route {
	return r.withWays(r.PublicWay, Bypass).faulty(why, command)
}

// withoutLogin returns the route of a client that sends no login to the node.
func (r Route) withoutLogin() Route { return r.onlyPublic(r.keepsLogin, r.newLogin) }

// bypass returns the route on which no pull uses the mesh.
func (r Route) bypass(why, command string) Route {
	if r.proxied {
		return r.withWays(Fail, Fail).faulty(why, command)
	}
	return r.withWays(Bypass, Bypass).faulty(why, command)
}

// bypassWithAdvice is like bypass, for faults that no command fixes.
func (r Route) bypassWithAdvice(why, advice string) Route {
	r.advice = advice
	return r.bypass(why, "")
}

// Remedy returns the command or advice that fixes the route, "" if it needs none.
func (r Route) Remedy() string {
	remedy := cmp.Or(r.Command, r.advice)
	if r.User != "" {
		remedy = r.advice
	}
	if remedy == "" && r.PrivateWay.MissesMesh() {
		remedy = "no remedy is known"
	}
	return cmp.Or(remedy, r.unproved.command)
}

// Login returns the Authorization that reaches meshd in a pull. own is that of the user who pulls.
// If own is "", docker's stored login is used.
func (r Route) Login(ctx context.Context, own string) string {
	switch {
	case r.PrivateWay.MissesMesh():
		return ""
	case r.hasLoginAtNode():
		return clientsetup.LoginFor(r.login, r.Registry)
	case r.login != "":
		return r.login
	case own == "" && r.Client == "docker":
		own, _ = readLogin(ctx, origin.DockerCredentials, r.Registry) // else the pull is anonymous
	}
	return own
}

// hasLoginAtNode reports whether the client has stored the route's login for the node's address.
// The logins of other clients are headers for the registry itself.
func (r Route) hasLoginAtNode() bool {
	return r.login != "" && (r.Client == "podman" || r.Client == "crio")
}

// who names the client, such as "ann's rootless docker".
func (r Route) who() string {
	name := strings.TrimSpace(r.Variant + " " + r.Client)
	if r.Variant == serviceVariant {
		name = r.Client + " service"
	}
	if r.User != "" {
		return r.User + "'s " + name
	}
	return name
}

// String says in one sentence which pulls use the mesh, and why others do not.
func (r Route) String() string {
	var text string
	switch {
	case r.PublicWay == Fail:
		text = "pulls fail"
	case r.PublicWay == Bypass:
		text = "all pulls bypass the mesh"
	case r.PublicWay == r.PrivateWay:
		text = "public and private pulls " + r.PublicWay.predicate()
	case r.Public && r.PrivateWay == Bypass:
		text = "public pulls use the mesh, private pulls bypass it"
	default:
		text = "public pulls " + r.PublicWay.predicate() + ", private pulls " + r.PrivateWay.predicate()
	}
	if r.reason() != "" {
		text += ": " + r.reason()
	}
	return fmt.Sprintf("%s, %s: %s", r.who(), r.Registry, text)
}

// reason says why some pulls are not known to use the mesh.
func (r Route) reason() string {
	if r.why != "" && r.unproved.why != "" {
		return r.unproved.why + "; " + r.why
	}
	return r.unproved.why + r.why
}

func (w Way) predicate() string {
	switch w {
	case Mesh:
		return "use the mesh"
	case NotChecked:
		return "are not checked"
	case AfterReload:
		return "bypass the mesh until the reload"
	}
	return "bypass the mesh"
}

// Check returns the route as a row of `meshd doctor`.
func (r Route) Check() doctor.Check {
	c := doctor.Check{Level: r.level(), What: "route", Found: r.String(), Do: r.Remedy()}
	if c.Level == doctor.Skipped {
		c.Do = cmp.Or(r.unproved.command, c.Do)
	}
	return c
}

func (r Route) level() doctor.Level {
	privateBypass := r.PrivateWay == Bypass || r.PrivateWay == AfterReload || r.BuildsBypass
	switch {
	case r.PublicWay == Fail:
		return doctor.Fail
	case r.PublicWay == Bypass, r.PublicWay == AfterReload, r.outdated:
		return doctor.Warn
	case privateBypass && r.loggedIn: // a host without a login makes no private pulls
		return doctor.Warn
	case r.PublicWay == NotChecked, r.PrivateWay == NotChecked:
		return doctor.Skipped
	case r.Private && r.Command != "":
		return doctor.Warn
	}
	return doctor.OK
}
