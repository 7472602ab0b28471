// Package daemons finds out how dockerd and containerd run on this host. Their configuration files
// do not tell that: flags add settings, and may name other files.
//
//	process.go  the command lines of the daemons
//	docker.go   what dockerd says about itself
package daemons

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// askTimeout bounds each question to another program.
const askTimeout = 10 * time.Second

// Args is a command line.
type Args []string

// Values returns all values of a flag that has one or more names, such as --config and -c.
func (a Args) Values(names ...string) (values []string) {
	for i, arg := range a {
		switch name, value, joined := strings.Cut(arg, "="); {
		case !slices.Contains(names, name):
		case joined:
			values = append(values, value)
		case i+1 < len(a):
			values = append(values, a[i+1])
		}
	}
	return values
}

// Running returns the command lines of this user's processes with a name. It leaves out processes in
// containers.
func Running(name string) (all []Args) {
	processes, _ := procfs.AllProcs() // without /proc there are none
	for _, p := range processes {
		if comm, _ := p.Comm(); comm != name || !isOwn(p) {
			continue
		}
		if args, _ := p.CmdLine(); len(args) > 0 {
			all = append(all, args)
		}
	}
	return all
}

// isOwn reports whether a process belongs to this user and, for root, sees the same /etc.
func isOwn(p procfs.Proc) bool {
	if status, err := p.NewStatus(); err != nil || status.UIDs[0] != uint64(os.Geteuid()) {
		return false
	}
	ours, _ := os.Stat("/etc")
	theirs, _ := os.Stat(fmt.Sprintf("/proc/%d/root/etc", p.PID))
	return os.Geteuid() != 0 || os.SameFile(ours, theirs) // a rootless daemon has a copy of /etc
}

// output returns what a program prints, or "" if it fails.
func output(ctx context.Context, program string, args ...string) string {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		return ""
	}
	return string(out)
}

// HasContainerd1 reports whether the installed containerd has version 1.
func HasContainerd1(ctx context.Context) bool {
	words := strings.Fields(output(ctx, "containerd", "--version")) // name, module, version, commit
	return len(words) > 2 && strings.HasPrefix(strings.TrimPrefix(words[2], "v"), "1.")
}
