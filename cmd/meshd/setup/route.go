package setup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/clientsetup"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/node/doctor"
	"github.com/meshd-project/meshd/seed/origin"
)

// Route says whether a client's pulls from a registry use the mesh, if they use the ordinary name.
type Route struct {
	Client   string `json:"client"`
	Registry string `json:"registry"`
	Public   bool   `json:"public"`
	Private  bool   `json:"private"`
	// BuildsBypass means that Private holds for pulls, but not for the base images of builds.
	BuildsBypass bool `json:"builds_bypass,omitempty"`
	// Command is a line for the shell that mends the route, "" if none is needed or known.
	Command string `json:"command,omitempty"`

	// LacksReferrers means that the client asks only the registry for attestations.
	LacksReferrers bool `json:"-"`

	why      string // the reason why some pulls bypass the mesh, or may fail
	advice   string // what to do, if there is no Command
	proxied  bool   // the client cannot go around the node
	refused  bool   // the registry refuses login
	outdated bool   // the client's settings have changed since setup
	loggedIn bool   // somebody on the host has a login for the registry
	login    string // the Authorization that all pulls send to meshd; "" if each has its own

	// The fields below turn the result of the node's probe into a reason and a command.
	proxy        string // "" for none
	proxyChanged bool   // since setup gave it to the node
	copyProxy    string // the command that gives the node this proxy
	certs        string // the folder with the registry's certificates
	sharedLogin  bool   // another registry gets the same login for meshd's address
	newLogin     string // the command that replaces login
	addRule      string // for a proxy set up by hand: the command to run if the node has no rule
}

// router finds out which way the pulls of one client take.
type router interface {
	// registries returns the names that the host's logins, settings and images have.
	registries() []string
	// route returns the route for a repository, or for the whole registry if repository is "".
	route(registry, repository string) Route
}

// newRoute returns a route that uses the mesh. proxy is that of the client, and noted the one that
// setup has given to the node. setup makes the client's command lines.
func newRoute(client, registry string, proxy, noted clientsetup.Proxy, setup func(args ...string) string) Route {
	return Route{
		Client: client, Registry: registry, Public: true, Private: true,
		proxy: proxyFor(proxy, registry, true), copyProxy: setup("--copy-proxy"),
		proxyChanged: proxy.IsSet() && noted.IsSet() && proxy != noted,
	}
}

// faulty returns the route with a fault, and the command that mends it.
func (r Route) faulty(why, command string) Route {
	r.why, r.Command = why, command
	return r
}

// onlyPublic returns the route on which private pulls bypass the mesh.
func (r Route) onlyPublic(why, command string) Route {
	r.Private = false
	return r.faulty(why, command)
}

// bypass returns the route on which all pulls bypass the mesh.
func (r Route) bypass(why, command string) Route {
	r.Public = false
	return r.onlyPublic(why, command)
}

// bypassWithAdvice is like bypass, for faults that no command mends.
func (r Route) bypassWithAdvice(why, advice string) Route {
	r.advice = advice
	return r.bypass(why, "")
}

func (r Route) needsNode() bool { return r.proxied }
func (r Route) fails() bool     { return r.proxied && !r.Public }

// Remedy returns the command or advice that mends the route.
func (r Route) Remedy() string { return cmp.Or(r.Command, r.advice) }

// Login returns the Authorization that reaches meshd in a pull. own is that of the user who pulls.
// If own is "", docker's stored login is used.
func (r Route) Login(ctx context.Context, own string) string {
	switch {
	case !r.Private:
		return ""
	case r.login != "":
		return r.login
	case own == "" && r.Client == "docker":
		own, _ = readLogin(ctx, origin.DockerCredentials, r.Registry) // else the pull is anonymous
	}
	return own
}

// String says in one sentence which pulls use the mesh, and why others do not.
func (r Route) String() string {
	text := "public and private pulls use the mesh"
	switch {
	case r.fails():
		text = "pulls fail"
	case !r.Public:
		text = "all pulls bypass the mesh"
	case !r.Private:
		text = "public pulls use the mesh, private pulls bypass it"
	}
	if r.why != "" {
		text += ": " + r.why
	}
	return fmt.Sprintf("%s, %s: %s", r.Client, r.Registry, text)
}

// Check returns the route as a row of `meshd doctor`. A host without a login for the registry
// makes no private pulls, so their way is no reason for a warning.
func (r Route) Check() doctor.Check {
	c := doctor.Check{Level: doctor.Warn, What: "route", Found: r.String(), Do: r.Remedy()}
	onlyPrivateBypass := r.Public && !r.Private && !r.outdated
	if c.Do == "" || onlyPrivateBypass && !r.loggedIn {
		c.Level = doctor.OK
	}
	if r.fails() {
		c.Level = doctor.Fail
	}
	return c
}

// routesOf returns a route for each registry that the host uses.
func routesOf(h host, r router) (routes []Route) {
	for _, registry := range sortedSet(r.registries(), h.named.list(), []string{oci.DockerHub}) {
		if h.isRemote(registry) {
			routes = append(routes, r.route(registry, ""))
		}
	}
	return routes
}

// registriesOfImages returns the first element of each name that has several.
func registriesOfImages(images []string) []string {
	return registriesOf(slices.DeleteFunc(images, func(name string) bool { return !strings.Contains(name, "/") }))
}

func (r Route) way(usesMesh bool) string {
	switch {
	case usesMesh:
		return "mesh"
	case r.fails():
		return "fail"
	}
	return "bypass"
}

// printRoutes prints a table of the routes, and then the commands that mend them.
func printRoutes(out io.Writer, routes []Route) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "REGISTRY\tPUBLIC\tPRIVATE\tWHY")
	for _, r := range routes {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.Registry, r.way(r.Public), r.way(r.Private), cmp.Or(r.why, "-"))
	}
	for _, r := range routes {
		switch {
		case r.Public && !r.Private:
			fmt.Fprintf(w, "for private images of %s: %s\n", r.Registry, r.Remedy())
		case r.Remedy() != "":
			fmt.Fprintf(w, "for %s: %s\n", r.Registry, r.Remedy())
		}
	}
	w.Flush()
}
