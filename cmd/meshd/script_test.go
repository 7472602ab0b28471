package main

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"meshd": main})
}

// TestScripts runs the command lines in testdata. Scripts have free ports in $MIRROR, $ADMIN,
// $P2P, $DATA and $OTHER.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata",
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			// Nodes must read nothing of this machine's /etc.
			env.Setenv("MESHD_SETUP_DIR", filepath.Join(env.WorkDir, "no-setup"))
			env.Setenv("MESHD_MIRRORS_FROM", filepath.Join(env.WorkDir, "no-mirrors"))
			for _, name := range []string{"MIRROR", "ADMIN", "P2P", "DATA", "OTHER"} {
				port, err := freePort()
				if err != nil {
					return err
				}
				env.Setenv(name, fmt.Sprint(port))
			}
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"ready": ready,
			"mode":  mode,
			"term":  term,
			"until": until,
		},
	})
}

// The ports for scripts are below those that Linux assigns to outgoing connections. Such a port
// could be taken before the node listens on it.
const firstPort, ports = 10000, 20000

var lastPort = func() *atomic.Uint32 {
	var p atomic.Uint32
	p.Store(rand.Uint32N(ports))
	return &p
}()

// freePort returns a port on which nobody listens, a different one for each call.
func freePort() (int, error) {
	var last error
	for range 100 {
		port := firstPort + int(lastPort.Add(1)%ports)
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err == nil {
			return port, l.Close()
		}
		last = err
	}
	return 0, last
}

// ready ADMIN-PORT waits until the node with this admin port is ready.
func ready(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: ready ADMIN-PORT")
	}
	deadline := time.Now().Add(time.Minute)
	for time.Now().Before(deadline) {
		resp, err := http.Get("http://127.0.0.1:" + args[0] + "/readyz")
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return
			}
		}
		time.Sleep(20 * time.Millisecond)
	}
	ts.Fatalf("the node is not ready after a minute")
}

// mode PERM FILE checks the permissions of a file.
func mode(ts *testscript.TestScript, neg bool, args []string) {
	info, err := os.Stat(filepath.Join(ts.Getenv("WORK"), args[1]))
	ts.Check(err)
	if got := fmt.Sprintf("%o", info.Mode().Perm()); got != args[0] {
		ts.Fatalf("%s has mode %s, want %s", args[1], got, args[0])
	}
}

// until REGEXP COMMAND [ARG]... runs a command again and again, until a line of its output matches.
func until(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: until REGEXP COMMAND [ARG]...")
	}
	want, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		ts.Check(ts.Exec(args[1], args[2:]...))
		if want.MatchString(ts.ReadFile("stdout")) {
			return
		}
	}
	ts.Fatalf("no line matches %q after a minute", args[0])
}

// term sends SIGTERM to all background programs. The kill command of testscript cannot.
func term(ts *testscript.TestScript, neg bool, args []string) {
	for _, cmd := range ts.BackgroundCmds() {
		ts.Check(cmd.Process.Signal(syscall.SIGTERM))
	}
}
