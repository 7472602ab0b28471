package daemons

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Network says in which network a rootless docker pulls.
type Network int

// The networks that a rootless docker may have.
const (
	NoNetwork     Network = iota // this user runs no rootless docker
	ClosedNetwork                // its own, which cannot reach the host's loopback
	OwnNetwork                   // its own, which reaches the host's loopback at another address
	HostNetwork                  // the default since docker 29.5
)

// rootlessNetwork returns the network of this user's rootless docker, which RootlessKit has made.
func rootlessNetwork() Network {
	runtime := cmp.Or(os.Getenv("XDG_RUNTIME_DIR"), fmt.Sprintf("/run/user/%d", os.Geteuid()))
	pid, err := os.ReadFile(filepath.Join(runtime, "dockerd-rootless/child_pid"))
	if err != nil {
		return NoNetwork
	}
	process := filepath.Join("/proc", strings.TrimSpace(string(pid)))
	args, err := os.ReadFile(process + "/cmdline")
	if err != nil {
		return NoNetwork
	}
	ours, _ := os.Readlink("/proc/self/ns/net")
	theirs, _ := os.Readlink(process + "/ns/net")
	return networkOf(strings.Split(string(args), "\x00"), theirs == ours)
}

// networkOf returns the network of a RootlessKit with these arguments.
func networkOf(args Args, inOurNamespace bool) Network {
	switch {
	case inOurNamespace, slices.Contains(args, "--detach-netns"):
		return HostNetwork
	case slices.Contains(args, "--disable-host-loopback"):
		return ClosedNetwork
	}
	return OwnNetwork
}
