package setup

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// A client that asks meshd first still bypasses the mesh if the node cannot read from the registry.

const (
	parallelProbes = 16
	probesTimeout  = 10 * time.Second
)

// wellKnown are public registries, sorted, for which a node needs no settings.
var wellKnown = []string{"docker.io", "ghcr.io", "quay.io", "registry.k8s.io"}

// probeAll lets the node try the registries, and corrects the routes. See unprobed for what happens
// if this user may not ask for that, or the node takes too long.
func probeAll(ctx context.Context, admin *cli.AdminFlags, routes []Route) {
	ctx, cancel := context.WithTimeout(ctx, probesTimeout)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(parallelProbes)
	for i, r := range routes {
		if !r.needsProbe() {
			continue
		}
		g.Go(func() error {
			routes[i] = r.probed(ctx, admin)
			if r.User != "" && routes[i].Command != r.Command {
				routes[i].advice = routes[i].Command // the new command is for root's shell
			}
			return nil
		})
	}
	_ = g.Wait()
}

// probed returns the route after the node has tried its registry, and its insecure sources.
func (r Route) probed(ctx context.Context, admin *cli.AdminFlags) Route {
	ask := func(probe doctor.Probe) (result doctor.ProbeResult, ok bool) {
		err := admin.Do(ctx, http.MethodPost, "/v1/doctor/registry", probe, &result)
		return result, err == nil
	}
	probe := doctor.Probe{Registry: r.Registry}
	if isLoopback(admin.AdminAddr) || strings.HasPrefix(admin.AdminAddr, "unix:") {
		probe.Authorization = r.login
		probe.AtNode = r.hasLoginAtNode()
	}
	result, ok := ask(probe)
	if !ok {
		return r.unprobed()
	}
	r = r.after(result)
	for _, source := range r.insecure {
		if result, _ := ask(doctor.Probe{Registry: source}); result.Obstacle != doctor.NoObstacle && !result.Listed {
			return r.blockedBy("the node does not know that "+source+" is insecure", r.allowInsecure)
		}
	}
	return r
}

// unprobed returns the route as it is reported if the node has not tried the registry. Only root
// may ask the node to try one.
func (r Route) unprobed() Route {
	switch {
	case r.Public && len(r.insecure) > 0:
		r.unproved = fault{"the node may not know that " + r.insecure[0] + " is insecure", "sudo meshd doctor"}
		return r.withWays(NotChecked, worseWay(NotChecked, r.PrivateWay))
	case r.Public && r.why == "" && os.Geteuid() != 0:
		r.why = "only `sudo meshd doctor` also tests whether the node can read from it"
	}
	return r
}

func (r Route) needsProbe() bool {
	usesProxy := r.proxy != "" || r.proxied
	hasOwnTLS := len(r.insecure) > 0 || hasClientCertificate(r.certs)
	if usesProxy || hasOwnTLS {
		return true
	}
	if r.PublicWay.MissesMesh() || r.outdated {
		return false
	}
	return r.login != "" || !slices.Contains(wellKnown, r.Registry)
}

// after returns the route as corrected by the result of the node's probe.
func (r Route) after(result doctor.ProbeResult) Route {
	const listIt = "add it to the node's setting `registry`"
	logInByName := "log in as " + clientsetup.NamedUser("USER", r.Registry) + " with `" + r.newLogin + "`"
	cannot := "the node cannot read from it (" + strings.Join(strings.Fields(result.Error), " ") + ")"
	switch {
	case hasClientCertificate(r.certs) && !result.Listed:
		return r.bypassWithAdvice("the node does not use the client certificate in "+r.certs, listIt+" with cert and key, and run setup again")
	case result.Obstacle == doctor.Unreachable && r.proxy != "" && !result.HasProxy:
		return r.blockedBy("the node cannot connect to it without "+r.Client+"'s proxy "+r.proxy, r.copyProxy)
	case result.Obstacle != doctor.NoObstacle && r.proxyChanged:
		return r.blockedBy("the node still has "+r.Client+"'s former proxy", r.copyProxy)
	case r.PublicWay.MissesMesh(), r.outdated:
		return r
	case r.proxied && !result.Proxied:
		return r.unknownToProxy()
	case result.LoginWithheld:
		r.advice = logInByName
		return r.onlyPublic("the login that meshd gets belongs to another registry", "")
	case r.sharedLogin && !result.Listed:
		r.advice = logInByName + "; or " + listIt
		return r.onlyPublic("the node sends one login to several registries only if they are in its settings", "")
	case result.Obstacle == doctor.NoObstacle:
		return r
	case result.Obstacle == doctor.WrongPassword:
		r.loggedIn = true
		r.refused = true
		return r.onlyPublic("the registry refuses the login that meshd gets", r.newLogin)
	case result.Obstacle == doctor.PeersRefused:
		r.loggedIn = true
		return r.onlyPublic("the registry refuses this account's password on other hosts, so it was not tested here", r.newLogin)
	case result.Obstacle == doctor.NotAllowed:
		return r.bypassWithAdvice(cannot, listIt)
	case result.Obstacle == doctor.BadCertificate:
		if command := openCertificatesCommand(r.certs); command != "" {
			return r.blockedBy("the node may not read the CA in "+r.certs, command)
		}
		return r.bypassWithAdvice(cannot, listIt+" with its URL and CA, or restart meshd if the system's CAs have changed")
	case r.why == "":
		r.why = "the node cannot connect to it now"
	}
	return r
}

// unknownToProxy returns the route of a client whose pulls the node's proxy passes through,
// instead of serving them from the mesh.
func (r Route) unknownToProxy() Route {
	r.proxied = false
	return r.bypassWithAdvice("the node's proxy does not serve it", "make sure that the node reads the same --setup-dir and has no other proxy-rule for it")
}

// blockedBy adds a further fault to the route. The command of the result fixes both faults.
func (r Route) blockedBy(why, command string) Route {
	hasFault := r.level() == doctor.Warn || r.level() == doctor.Fail
	if !hasFault || r.Command == "" || r.PrivateWay == AfterReload {
		return r.bypass(why, command)
	}
	return r.bypass(why+", and "+r.why, command+" && "+r.Command)
}

// openCertificatesCommand returns the command that lets the node read the CAs in a folder of
// certs.d, "" if it may already.
func openCertificatesCommand(dir string) string {
	certs := filepath.Dir(dir)
	files, _ := filepath.Glob(filepath.Join(dir, "*.crt"))
	if dir == "" || !slices.ContainsFunc(files, func(file string) bool { return closedToService(file, filepath.Dir(certs)) != "" }) {
		return ""
	}
	return "chmod o+x " + shellWord(filepath.Dir(certs)) + " && chmod o+rX " + shellWord(certs) + " " + shellWord(dir) + " " + shellWord(dir) + "/*.crt"
}
