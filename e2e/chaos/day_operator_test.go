//go:build linux

package chaos

import (
	"context"
	"io"
	"log"
	"math/rand/v2"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/node/admin"
)

// operator gives commands while an episode's fault lasts.
type operator struct {
	e      *episode
	shifts []*shift
	busy   sync.WaitGroup
}

// chore is a few commands that belong together.
type chore func(*shift)

// shift is one chore at one node, with things to work on that no client pulls.
type shift struct {
	e    *episode
	rng  *rand.Rand
	node *harness.Node

	image, model, file string
	undo               [][]string // commands that end what the chore may have left in force
}

// start begins the chores, all at once. Their images are hit by the fault if it is a registry's.
func (o *operator) start(todo []chore) {
	e := o.e
	g := e.registryOf(e.faulty)
	if g == nil {
		g = oneOf(e.rng, e.registries[:])
	}
	for _, c := range todo {
		s := &shift{
			e: e, rng: fork(e.rng), node: oneOf(e.rng, append([]*harness.Node{e.seedNode}, e.hosts...)),
			image: e.hit.image(g, e.hit.size()).tagged(), model: "hf://" + e.hit.model().name, file: g.addFile(e.hit.content(e.hit.size())),
		}
		o.shifts = append(o.shifts, s)
		o.busy.Go(func() { c(s) })
	}
}

func (o *operator) wait() { o.busy.Wait() }

// tidyUp ends the pins, kept images and limits that interrupted commands have left.
func (o *operator) tidyUp() {
	for _, s := range o.shifts {
		for _, args := range s.undo {
			s.finish(args...)
		}
	}
}

func cancelPreheat(s *shift) {
	if id, _, _ := strings.Cut(s.finish("preheat", s.image, "--scope", s.scope()), " "); id != "" {
		s.interrupt("preheat", "get", id)
		s.takeBack("preheat", "cancel", id)
	}
}

func unkeep(s *shift) {
	s.finish("preheat", s.image, "--keep")
	s.interrupt("preheat", s.image, "--keep", "--scope", "zone=east", "--wait")
	s.takeBack("preheat", "unkeep", s.image)
}

func outlastTimeout(s *shift) {
	timeout := 200*time.Millisecond + upTo(s.rng, 2*manifestDelay)
	s.finish("preheat", s.image, "--scope", s.scope(), "--timeout", timeout.String(), "--wait")
}

// chores have all commands that talk to a node, but for `meshd revoke`.
var chores = []chore{
	cancelPreheat,
	unkeep,
	outlastTimeout,
	func(s *shift) {
		s.interrupt("preheat", s.image, "--check")
		s.interrupt("preheat", s.image, "--scope", s.scope(), "--wait")
		s.interrupt("cache", "rm", s.image)
	},
	func(s *shift) {
		s.interrupt("preheat", s.model, "--scope", s.scope(), "--wait")
		s.interrupt("preheat", "ls")
	},
	func(s *shift) {
		s.interrupt("pin", s.image, "--wait")
		s.interrupt("pin", "ls")
		s.takeBack("unpin", s.image)
	},
	func(s *shift) { // too high to hold up a pull
		s.interrupt("limits", "--download", "500MB/s", "--upload", "500MB/s", "--origin", "500MB/s")
		s.takeBack("limits", "--download", "0", "--upload", "0", "--origin", "0")
	},
	func(s *shift) {
		s.interrupt("get", s.file, "--mirror-addr", s.node.Mirror(), "-o", filepath.Join(s.e.t.TempDir(), "file"))
	},
	func(s *shift) {
		s.interrupt("status")
		s.interrupt("peers")
		s.interrupt("doctor")
	},
	func(s *shift) {
		s.interrupt("pulls", "--watch")
		s.interrupt("pulls", "--since", "1h")
		s.interrupt("cache", "ls", "--blobs")
	},
	func(s *shift) {
		s.interrupt("fleet", "--all")
		s.interrupt("fleet", "--image", s.image)
		s.interrupt("evidence")
	},
}

func (s *shift) scope() string { return oneOf(s.rng, []string{"seed", "seeds", "zone=east", "all"}) }

// moment returns a random time up to a second. Short ones are likelier: most commands end soon.
func (s *shift) moment() time.Duration { return upTo(s.rng, time.Second>>s.rng.IntN(8)) }

// takeBack gives a command that undoes an earlier one, at a random moment. It gives it once with
// Ctrl-C and once without, and again after the fault.
func (s *shift) takeBack(args ...string) {
	s.undo = append(s.undo, args)
	pause(s.e.ctx, s.moment())
	s.interrupt(args...)
	s.finish(args...)
}

// interrupt runs a command, and presses Ctrl-C at a random moment.
func (s *shift) interrupt(args ...string) { s.run(s.moment(), args) }

// finish runs a command and returns what it prints. The fault may keep the command from ending: the
// operator then presses Ctrl-C after some seconds.
func (s *shift) finish(args ...string) string { return s.run(5*time.Second, args) }

// run runs a command, and presses Ctrl-C at the time limit after its first request. The command may
// fail, but it has to end, and must neither crash nor be refused as wrongly written.
func (s *shift) run(limit time.Duration, args []string) string {
	e := s.e
	ctx, cancel := context.WithCancel(e.ctx)
	defer cancel()
	relay := s.relay(sync.OnceFunc(func() { time.AfterFunc(limit, cancel) }))
	defer relay.Close()
	var stdout, stderr strings.Builder
	cmd := s.node.Command(ctx, e.t, args...)
	cmd.Args = append(cmd.Args, "--admin-addr", relay.Listener.Addr().String())
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, patience
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	what := "meshd " + strings.Join(args, " ") + " at " + s.node.Name
	err := cmd.Run()
	if cmd.ProcessState == nil {
		e.errorf("%s: %v", what, err)
		return ""
	}
	e.counts.add("commands")
	if ctx.Err() != nil {
		e.counts.add("interrupted commands")
	}
	const usageOrPanic = 2
	if cmd.ProcessState.ExitCode() == usageOrPanic || cmd.ProcessState.String() == "signal: killed" {
		e.errorf("%s: %v\n%s", what, err, &stderr)
	}
	return stdout.String()
}

// relay starts a server that passes requests on to the node's admin API, and calls asked for each.
// On a busy machine a command takes longer to start than to do its work, so a Ctrl-C that is timed
// from the start would rarely reach the node.
func (s *shift) relay(asked func()) *httptest.Server {
	server := httptest.NewUnstartedServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			asked()
			r.SetURL(&url.URL{Scheme: "http", Host: s.node.Admin()})
		},
		Transport:     hastyClient.Transport,
		FlushInterval: -1,
		ErrorLog:      log.New(io.Discard, "", 0),
	})
	// Commands send the token only to a listener that has it too.
	token, _ := os.ReadFile(filepath.Join(s.node.Dir, "admin.token")) // a fault may have deleted it
	cert, err := admin.Certificate(strings.TrimSpace(string(token)))
	if err != nil {
		s.e.errorf("%v", err)
	}
	server.Listener = admin.OfferTLS(server.Listener, cert)
	server.Start()
	return server
}
