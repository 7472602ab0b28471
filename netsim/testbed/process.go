package testbed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/meshd-project/meshd/internal/safetext"
)

const (
	stopTimeout = 10 * time.Second      // Stop kills the process after this time
	pollEvery   = 20 * time.Millisecond // pause of Wait between two calls
	askTimeout  = 5 * time.Second       // of one call
)

// Process is a child process whose output goes to a file.
type Process struct {
	Name  string
	Cmd   *exec.Cmd
	Log   string        // file of its output
	Ended chan struct{} // closed when the process has ended
	Err   error         // how it ended (nil for exit code 0); valid after Ended is closed

	stdin io.Closer
}

// Start starts a process in the network namespace of the calling thread, and appends its output to
// the file log.
func Start(name, log string, cmd *exec.Cmd) (*Process, error) {
	file, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close() // the child has its own copy
	p := &Process{Name: name, Log: log, Cmd: cmd, Ended: make(chan struct{})}
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = file, file, childAttr()
	if p.stdin, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	go func() {
		p.Err = cmd.Wait()
		close(p.Ended)
	}()
	return p, nil
}

// Running reports whether the process has not ended yet.
func (p *Process) Running() bool {
	select {
	case <-p.Ended:
		return false
	default:
		return true
	}
}

// Wait calls done again and again until it returns nil. It fails if the process or ctx ends first.
func (p *Process) Wait(ctx context.Context, done func(context.Context) error) error {
	for {
		ask, cancel := context.WithTimeout(ctx, askTimeout)
		err := done(ask)
		cancel()
		if err == nil {
			return nil
		}
		select {
		case <-p.Ended:
			return errors.Join(fmt.Errorf("%s ended (%v)", p.Name, p.Err), safetext.Block(p.Tail(4000)))
		case <-ctx.Done():
			return fmt.Errorf("%s: %w: %w\n%w", p.Name, context.Cause(ctx), err, safetext.Block(p.Tail(1000)))
		case <-time.After(pollEvery):
		}
	}
}

// Stop asks the process to end, kills it after stopTimeout, and returns when it has ended.
func (p *Process) Stop() {
	_ = p.Cmd.Process.Signal(syscall.SIGTERM)
	_ = p.stdin.Close()
	select {
	case <-p.Ended:
	case <-time.After(stopTimeout):
		p.Kill()
	}
}

// Kill kills the process and returns when it has ended.
func (p *Process) Kill() {
	_ = p.Cmd.Process.Kill() // fails if it has ended
	<-p.Ended
}

// Output returns everything that the process has written so far.
func (p *Process) Output() string {
	data, _ := os.ReadFile(p.Log)
	return string(data)
}

// Tail returns at most the last n bytes of what the process has written.
func (p *Process) Tail(n int) string {
	out := p.Output()
	return out[max(0, len(out)-n):]
}
