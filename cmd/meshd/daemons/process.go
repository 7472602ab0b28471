// Package daemons finds out how dockerd, containerd and podman run on this host, and lets them pull.
// Their configuration files do not tell all: flags add settings, and may name other files.
//
//	process.go  the command lines of the daemons
//	docker.go   what dockerd says about itself
//	rootless.go the network of a rootless dockerd
//	proxy.go    the proxies in their environments
//	images.go   the names of their images
//	podman.go   podman's API service
//	pull.go     pulls by a client's program
//	cri.go      pulls as Kubernetes makes them; nocri.go takes its place in lean builds
package daemons

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/meshd-project/meshd/internal/sudo"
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

// ContainerdConfigs returns the files that a containerd's flags name as its configuration.
func (a Args) ContainerdConfigs() []string { return a.Values("--config", "-config", "-c") }

// IsDockersContainerd reports whether dockerd has started this containerd for itself.
func (a Args) IsDockersContainerd() bool {
	return slices.ContainsFunc(a.ContainerdConfigs(), func(file string) bool {
		return strings.HasSuffix(file, "/containerd/containerd.toml")
	})
}

// Running returns the command lines of this user's processes with a name. It leaves out processes in
// containers, and docker's own containerd.
func Running(name string) (all []Args) {
	for _, p := range processes(name) {
		if args, _ := p.CmdLine(); len(args) > 0 {
			all = append(all, args)
		}
	}
	return all
}

func processes(name string) procfs.Procs {
	all, _ := procfs.AllProcs() // without /proc there are none
	return slices.DeleteFunc(all, func(p procfs.Proc) bool {
		comm, _ := p.Comm()
		if comm != name || !isOwn(p) {
			return true
		}
		args, _ := p.CmdLine()
		return Args(args).IsDockersContainerd()
	})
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

// Output returns what a program prints, or "" if it fails.
func Output(ctx context.Context, program string, args ...string) string {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	out, err := sudo.Command(ctx, program, args...).Output()
	if err != nil {
		return ""
	}
	return string(out)
}

// HasContainerd1 reports whether the installed containerd has version 1.
func HasContainerd1(ctx context.Context) bool { return strings.HasPrefix(containerdVersion(ctx), "1.") }

func containerdVersion(ctx context.Context) string {
	words := strings.Fields(Output(ctx, "containerd", "--version")) // name, module, version, commit
	if len(words) < 3 {
		return ""
	}
	return strings.TrimPrefix(words[2], "v")
}
