//go:build linux

package systemd

import (
	"bytes"
	"errors"
	"net"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"
)

// nextProcessEnv is set in a process that a test has started as the service. It has the address.
const nextProcessEnv = "TEST_NEXT_PROCESS"

// restart runs the test again as the next process of the service, which script starts with "$@".
// The manager holds a listening socket of the previous process, and closes it when it is told to.
// passed says whether the script gets that socket.
func (m manager) restart(t *testing.T, script string, passed bool) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	addr := l.Addr().String()
	must(t, m.start(t).writeNote("listener-addr", addr))
	held, err := l.File()
	must(t, errors.Join(err, l.Close()))
	defer held.Close()

	script = "export SYSTEMD_EXEC_PID=$$ LISTEN_PID=$$ LISTEN_FDS=1 LISTEN_FDNAMES=listener-addr; " + script
	cmd := exec.Command("sh", "-c", script, "sh", os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), directoryEnv+"="+m.dir, nextProcessEnv+"="+addr)
	if passed {
		cmd.ExtraFiles = []*os.File{held}
	}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	must(t, cmd.Start())
	go m.closeWhenRemoved("listener-addr", held)
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v: %s", err, &out)
	}
}

func (m manager) closeWhenRemoved(name string, f *os.File) {
	text := make([]byte, 200)
	for {
		n, err := m.notify.Read(text)
		if err != nil {
			return
		}
		if string(text[:n]) == "FDSTOREREMOVE=1\nFDNAME="+name {
			f.Close()
		}
	}
}

func TestNextProcessGetsItsPortBehindAnyWrapper(t *testing.T) {
	const clearEnv = "unset SYSTEMD_EXEC_PID LISTEN_PID LISTEN_FDS LISTEN_FDNAMES; "
	for _, row := range []struct {
		name, script             string
		passed, stores, inherits bool
	}{
		{name: "exec", script: `exec "$@"`, passed: true, stores: true, inherits: true},
		{name: "exec without the socket", script: `exec "$@"`, stores: true},
		{name: "exec with a file in its place", script: `exec "$@" 3</dev/null`, stores: true},
		{name: "exec without the variables", script: `unset LISTEN_FDNAMES; exec "$@"`, stores: true},
		{name: "parent", script: `"$@"; exit $?`, passed: true},
		{name: "parent without the socket", script: `"$@"; exit $?`},
		{name: "parent without the variables", script: clearEnv + `"$@"; exit $?`},
	} {
		t.Run(row.name, func(t *testing.T) {
			addr := os.Getenv(nextProcessEnv)
			if addr == "" {
				newManager(t).restart(t, row.script, row.passed)
				return
			}
			s, err := OpenStore()
			if (s != nil) != row.stores || (err == nil) != row.stores {
				t.Errorf("has a store: %t, error: %v", s != nil, err)
			}
			inherits := s.TakeListeners(map[string]string{"addr": addr})["addr"] != nil
			if inherits != row.inherits {
				t.Errorf("has inherited the socket: %t", inherits)
			}
			if !inherits {
				awaitPort(t, addr)
			}
		})
	}
}

// awaitPort waits longer than a start does, because the manager may be slow on a busy machine.
func awaitPort(t *testing.T, addr string) {
	deadline := time.Now().Add(30 * time.Second)
	for isInUse(addr) {
		if time.Now().After(deadline) {
			t.Fatal("the port is still in use")
		}
		time.Sleep(portPoll)
	}
}

func TestChildrenInheritNothing(t *testing.T) {
	if os.Getenv(nextProcessEnv) == "" {
		newManager(t).restart(t, `exec "$@"`, true)
		return
	}
	files := passedFiles()
	must(t, exec.Command("sh", "-c", `[ ! -e /proc/self/fd/3 ] && [ -z "$LISTEN_PID" ]`).Run())
	must(t, files["listener-addr"].Close())
}

// The unit removes only sockets that have a note, and a wrapper may hide the names of the others.
func TestLostSocketKeepsItsNoteUntilItsPortIsFree(t *testing.T) {
	m := newManager(t)
	held, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer held.Close()
	s := m.start(t)
	must(t, s.writeNote("listener-addr", held.Addr().String()))
	synctest.Test(t, func(*testing.T) { newStore(m.dir, nil) })
	_, err = os.Stat(s.path("listener-addr"))
	must(t, err)

	held.Close()
	m.start(t)
	_, err = os.Stat(s.path("listener-addr"))
	if !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the note of a closed socket: %v", err)
	}
}
