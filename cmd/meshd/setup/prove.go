package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/routecheck"
)

// A route is proved by a pull of a made-up image with the real client (package routecheck).

const (
	proofTimeout  = 10 * time.Second // for all routes together
	parallelPulls = 8
	pollInterval  = 50 * time.Millisecond
)

// routesOf returns the proved routes of some clients: to one repository, or if that is "", to each
// registry that a client uses.
func routesOf(ctx context.Context, h host, clients []client, repository string) []Route {
	var routes []Route
	var owners []client
	for _, c := range clients {
		for _, name := range c.namesToCheck(h, repository) {
			r := c.route(splitRegistry(name))
			r.Client, r.Variant = c.name, c.variant
			routes = append(routes, r)
			owners = append(owners, c)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, proofTimeout)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(parallelPulls)
	for i, r := range routes {
		g.Go(func() error {
			routes[i] = owners[i].prove(ctx, h, r, cmp.Or(repository, path.Join(r.Registry, "meshd")))
			return nil
		})
	}
	_ = g.Wait()
	return routes
}

func (c client) namesToCheck(h host, repository string) []string {
	if repository != "" {
		return []string{repository}
	}
	all := sortedSet(c.registries(), h.named.list(), []string{oci.DockerHub})
	return slices.DeleteFunc(all, func(registry string) bool { return !h.isRemote(registry) })
}

// prove returns the route as the node has seen it, for an image below some name.
func (c client) prove(ctx context.Context, h host, r Route, below string) Route {
	switch {
	case r.shadowed, r.outdated && r.PublicWay.MissesMesh():
		return r // a request would arrive, and prove nothing
	case r.findsLogin && r.PublicWay.MissesMesh():
		return r // the pull would be a failed login
	case c.unasked.why != "":
		return r.unchecked(c.unasked)
	}
	// The first pull may go to the registry, so it never has the user's login. Otherwise the
	// checks of many hosts with an old password would lock the account.
	first := daemons.NoLogin
	if r.findsLogin {
		first = daemons.MadeUpLogin
	}
	seen, err := c.pull(ctx, h, below, first)
	if seen.Request && !seen.Login {
		var second routecheck.Arrival
		second, err = c.pullWithLogin(ctx, h, r, below)
		seen.Login = second.Login
	}
	var noProof *noProofError
	switch {
	case seen.Request && !seen.Login && errors.As(err, &noProof):
		return r.arrived().unchecked(noProof.fault)
	case seen.Request && seen.Login:
		return r.arrivedWithLogin()
	case seen.Request:
		return r.arrivedWithoutLogin(h)
	case errors.As(err, &noProof) && len(h.reloads) == 0:
		if r.isRootless() && ctx.Err() != nil { // it may wait for the node's address in another network
			noProof.command = cmp.Or(r.unread.command, noProof.command)
		}
		return r.unchecked(noProof.fault)
	}
	return c.missed(h, r, err)
}

// pullWithLogin makes the pull that shows whether the client's login arrives.
func (c client) pullWithLogin(ctx context.Context, h host, r Route, below string) (routecheck.Arrival, error) {
	switch {
	case r.loginMirror == "":
		return c.pull(ctx, h, below, c.loginFor(r))
	case c.fromNode != nil:
		c.Puller = c.fromNode
		return c.pull(ctx, h, path.Join(r.loginMirror, "meshd"), daemons.StoredLogin)
	case r.PrivateWay == Bypass: // it has no login for the node
		return routecheck.Arrival{}, nil
	}
	why := c.name + " sends its login only after it has asked its other mirrors"
	return routecheck.Arrival{}, &noProofError{fault{why, "pull a private image, and run: meshd pulls"}}
}

// noProofError is the error of a pull that says nothing about its route.
type noProofError struct{ fault }

func (e *noProofError) Error() string { return e.why }

// pull lets the client pull a made-up image. It returns what has arrived, and the client's error.
func (c client) pull(ctx context.Context, h host, below string, login daemons.Login) (routecheck.Arrival, error) {
	id := routecheck.NewID()
	if _, err := id.Ask(ctx, h.local); err != nil {
		return routecheck.Arrival{}, c.whyUnproved(ctx)
	}
	pulling, endPull := context.WithCancel(ctx)
	defer endPull()
	ended := make(chan error, 1)
	go func() { ended <- c.Pull(pulling, id.Image(below), login) }()

	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	var seen routecheck.Arrival
	for {
		select {
		case <-poll.C:
			if now, err := id.Ask(ctx, h.local); err == nil { // the last question reports errors
				seen = now
			}
			if seen.Held {
				endPull()
			}
		case pullErr := <-ended:
			last, err := id.Ask(ctx, h.local)
			if err != nil {
				return seen, c.whyUnproved(ctx)
			}
			return last, pullErr
		}
	}
}

// whyUnproved explains why the node could not be asked.
func (c client) whyUnproved(ctx context.Context) error {
	if ctx.Err() != nil {
		why := fmt.Sprintf("%s's request has not reached the node within %v", c.name, proofTimeout)
		return &noProofError{fault{why, "meshd doctor"}}
	}
	return &noProofError{fault{"the node does not respond", "systemctl start meshd"}}
}

// unchecked returns the route with the reason why it is not proved, unless the files show a bypass.
func (r Route) unchecked(f fault) Route {
	if !r.PublicWay.MissesMesh() {
		r.unproved = f
	}
	return r
}

// arrived returns the route after a request has arrived, whatever the files say.
func (r Route) arrived() Route {
	if r.PublicWay.MissesMesh() {
		r.why, r.Command, r.advice = "", "", ""
		r.PrivateWay = NotChecked
	}
	return r.withWays(Mesh, r.PrivateWay)
}

func (r Route) arrivedWithLogin() Route {
	r = r.arrived()
	if r.PrivateWay == Bypass && !r.outdated {
		r = r.faulty("", "")
	}
	return r.withWays(Mesh, Mesh)
}

func (r Route) arrivedWithoutLogin(h host) Route {
	r = r.arrived()
	switch {
	case r.proxied && len(h.reloads) > 0:
		return r.withWays(Mesh, AfterReload).faulty(notReloaded(r), strings.Join(h.reloads, " && "))
	case r.outdated: // that has to be fixed first
		return r.withWays(Mesh, Bypass)
	}
	return r.withoutLogin()
}

// missed returns the route of a client whose request has not arrived. err is what the client says.
func (c client) missed(h host, r Route, err error) Route {
	waiting := r.withWays(AfterReload, worseWay(AfterReload, r.PrivateWay))
	said := fmt.Sprintf("%.300s", strings.Join(strings.Fields(fmt.Sprint(err)), " "))
	// The daemons report a registry's error without the name of the registry.
	fromDaemon := strings.Contains(said, "response from daemon") || c.variant == serviceVariant
	hasBegun := !errors.Is(err, daemons.ErrNotStarted) && (fromDaemon || strings.Contains(said, r.Registry))
	switch {
	case r.PublicWay.MissesMesh():
		return r
	case len(h.reloads) > 0 && r.PrivateWay == Bypass:
		waiting.why = notReloaded(r) + "; " + r.why
		return waiting
	case len(h.reloads) > 0:
		return waiting.faulty(notReloaded(r), strings.Join(h.reloads, " && "))
	case !hasBegun:
		return r.unchecked(fault{c.name + " cannot pull: " + said, "repair " + c.name + ", and run: meshd doctor"})
	case c.variant == serviceVariant:
		waiting.advice = c.restartAdvice
		return waiting.faulty("it reads its mirrors only when it starts", c.restartCommand)
	case r.unread.why != "":
		return r.bypass(r.unread.why, r.unread.command)
	}
	return r.bypass(c.name+" has not asked the node, and says: "+said, "")
}

func notReloaded(r Route) string { return r.Client + " has not read the new settings yet" }
