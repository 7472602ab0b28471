package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/sudo"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// The user who has run sudo may have rootless clients, with files of their own. So meshd starts
// itself again as that user, and lets that process check them.

// routesCommand is the hidden command that such a process runs.
type routesCommand struct {
	MirrorAddr  string
	MirrorsFrom []string `sep:";"`
	SetupDir    string
	Family      string // of clients, see findClients
	Repository  string // see routesOf
	Pipe        bool   // write to reportPipe, and add the logins
}

// reportPipe is the file descriptor that leads to the process under sudo.
const reportPipe = 3

// report is a route as routesCommand prints it. It has the user's login only in reportPipe.
type report struct {
	Route
	Why, Advice                  string
	UnprovedWhy, UnprovedCommand string
	LoggedIn, Outdated           bool

	// Only root may let the node try the registry. It needs these fields of the route for that.
	Login, NewLogin string
	SharedLogin     bool
	Insecure        []string
}

// Run prints the routes of this user's own clients.
func (c *routesCommand) Run(ctx context.Context, std cli.Streams) error {
	h, err := (&common{Root: "/", MirrorAddr: c.MirrorAddr, MirrorsFrom: c.MirrorsFrom, SetupDir: c.SetupDir}).host()
	if err != nil {
		return err
	}
	h.forCaller = true
	out := std.Out
	if c.Pipe {
		syscall.CloseOnExec(reportPipe) // a client that lives on would keep it open
		out = os.NewFile(reportPipe, "pipe")
	}
	clients, _ := findClients(ctx, h, c.Family)
	var reports []report
	for _, r := range routesOf(ctx, h, clients, c.Repository) {
		if !c.Pipe {
			r.login = ""
		}
		reports = append(reports, report{
			Route: r, Why: r.why, Advice: r.advice, LoggedIn: r.loggedIn, Outdated: r.outdated,
			UnprovedWhy: r.unproved.why, UnprovedCommand: r.unproved.command,
			Login: r.login, NewLogin: r.newLogin, SharedLogin: r.sharedLogin, Insecure: r.insecure,
		})
	}
	return json.NewEncoder(out).Encode(reports)
}

// withCallersRoutes returns the routes of some clients, and under sudo also those of the caller's
// clients in a family.
func withCallersRoutes(ctx context.Context, h host, clients []client, family, repository string) []Route {
	caller, underSudo := sudo.FindCaller()
	if !underSudo || h.root != "/" || h.files != nil {
		return routesOf(ctx, h, clients, repository)
	}
	found := make(chan []Route, 1)
	go func() { found <- callersRoutes(ctx, h, caller, family, repository) }()
	own := routesOf(ctx, h, clients, repository)
	callers := <-found
	hasOnlyRootless := slices.ContainsFunc(callers, Route.isRootless) && len(clients) == 1 && clients[0].cannotPull()
	if hasOnlyRootless && family != anyFamily {
		own = nil
	}
	return append(own, slices.DeleteFunc(callers, func(r Route) bool { return slices.ContainsFunc(own, r.addsNothingTo) })...)
}

func (r Route) isRootless() bool { return r.Variant == rootlessVariant }

// addsNothingTo reports whether a route of the caller only repeats one of root's routes.
func (r Route) addsNothingTo(root Route) bool {
	switch {
	case r.Client != root.Client, r.Registry != root.Registry:
		return false
	case r.Variant != "", root.Variant != "": // each has a daemon of its own
		return false
	case !r.Public, !root.Public, r.PrivateWay != root.PrivateWay:
		return false
	case r.login != root.login, len(r.insecure) > 0: // the node has to try these too
		return false
	}
	return r.level() == doctor.OK
}

func callersRoutes(ctx context.Context, h host, caller sudo.Caller, family, repository string) (routes []Route) {
	ctx, cancel := context.WithTimeout(ctx, 2*proofTimeout)
	defer cancel()
	reports, err := readReports(ctx, caller.Command(ctx, ownProgram(), "setup", "routes", "--pipe", "--mirror-addr", h.addr,
		"--mirrors-from", strings.Join(h.mirrorsFrom, ";"), "--setup-dir", h.setupDir, "--family", family, "--repository", repository))
	if err != nil {
		return []Route{{
			Client: "clients", User: caller.Username, Registry: "docker.io", PublicWay: NotChecked, PrivateWay: NotChecked,
			unproved: fault{fmt.Sprint("meshd cannot run as that user: ", err), "meshd doctor" + asUser(caller)},
		}}
	}
	// Commands that root has to run are made here, because the caller's process is not trusted.
	system := newSystemRouter(ctx, h, "podman")
	for _, rep := range reports {
		r := rep.routeOf(caller)
		if r.Client == "podman" {
			r = system.forUsersRoute(r, rep.Insecure)
		}
		routes = append(routes, r)
	}
	return routes
}

// readReports runs a routesCommand, and returns what it writes to reportPipe.
func readReports(ctx context.Context, cmd *exec.Cmd) (reports []report, err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	cmd.ExtraFiles = []*os.File{w}
	if err := errors.Join(cmd.Start(), w.Close()); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = r.Close() })()
	err = json.NewDecoder(r).Decode(&reports)
	return reports, cmp.Or(cmd.Wait(), err)
}

// routeOf converts the report to a Route whose commands run as the caller.
func (rep report) routeOf(caller sudo.Caller) Route {
	r := rep.Route
	r.User = caller.Username
	r.why, r.advice = rep.Why, rep.Advice
	r.unproved = fault{rep.UnprovedWhy, rep.UnprovedCommand}
	r.loggedIn, r.outdated = rep.LoggedIn, rep.Outdated
	r.login, r.sharedLogin = rep.Login, rep.SharedLogin
	if rep.NewLogin != "" {
		r.newLogin = commandAs(caller, rep.NewLogin)
	}
	if r.Command != "" {
		r.advice = r.Command + asUser(caller)
		r.Command = commandAs(caller, r.Command)
	}
	return r
}

// ownProgram returns a path of this program that works even if its folder is closed to the caller.
func ownProgram() string {
	if runtime.GOOS == "linux" {
		return "/proc/self/exe"
	}
	path, _ := os.Executable() // then the command fails
	return path
}

func asUser(caller sudo.Caller) string { return "  # as " + caller.Username }

// commandAs returns a line for root's shell that runs a command as the caller.
func commandAs(caller sudo.Caller, command string) string {
	words := slices.Concat([]string{"runuser", "-u", caller.Username, "--", "env", "-C", "/"}, caller.Session(), []string{"sh", "-c", command})
	for i := range words {
		words[i] = shellWord(words[i])
	}
	return strings.Join(words, " ")
}
