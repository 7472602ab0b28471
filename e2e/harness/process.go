package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/netsim/testbed"
)

// Process is a child process that belongs to a test.
type Process struct{ *testbed.Process }

// LogsEnv is an environment variable. If it is set to a directory, the complete logs of failed
// tests are saved there.
const LogsEnv = "MESHD_E2E_LOGS"

// StartProcess starts a process that is killed at the end of the test. If the test fails, the end
// of its log is shown.
func StartProcess(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	started, err := testbed.Start(name, filepath.Join(t.TempDir(), name+".log"), cmd)
	Must(t, err)
	p := &Process{started}
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("--- end of the log of %s\n%s", name, p.Tail(1500))
			p.keepLog(t)
		}
	})
	return p
}

// keepLog saves the complete log in the directory that LogsEnv names, if it is set.
func (p *Process) keepLog(t testing.TB) {
	dir := os.Getenv(LogsEnv)
	if dir == "" {
		return
	}
	dir = filepath.Join(dir, t.Name())
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%d.log", p.Name, p.Cmd.Process.Pid)), []byte(p.Output()), 0o644)); err != nil {
		t.Logf("cannot save the log of %s: %v", p.Name, err)
	}
}

// Terminate sends SIGTERM, waits until the process has ended and returns an error unless its exit
// code is 0. The test fails if that takes longer than limit.
func (p *Process) Terminate(t testing.TB, limit time.Duration) error {
	t.Helper()
	_ = p.Cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.Ended:
		return p.Err
	case <-time.After(limit):
		t.Fatalf("%s did not end within %v of SIGTERM", p.Name, limit)
		return nil
	}
}

// WaitFor calls done again and again until it returns nil. The test fails if the process ends or
// limit passes first. The error message describes the condition with the text what.
func (p *Process) WaitFor(t testing.TB, what string, limit time.Duration, done func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeoutCause(context.Background(), limit, fmt.Errorf("timed out after %v", limit))
	defer cancel()
	if err := p.Wait(ctx, func(context.Context) error { return done() }); err != nil {
		t.Fatalf("while the test waited for %s: %v", what, err)
	}
}

// WaitForSocket waits until the process listens on a Unix socket.
func (p *Process) WaitForSocket(t testing.TB, path string) {
	t.Helper()
	p.WaitFor(t, "a socket", time.Minute, func() error {
		conn, err := net.Dial("unix", path)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
