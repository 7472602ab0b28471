package sockets

import (
	"fmt"
	"net"
	"slices"

	"github.com/prometheus/procfs"
)

// listening is the state of a listening socket in /proc/net/tcp.
const listening = 10

// HeldByMeshd reports whether a process called meshd listens on the port of an address HOST:PORT.
func HeldByMeshd(addr string) bool {
	sockets := listenersAt(addr)
	processes, _ := procfs.AllProcs() // after an error there are none
	for _, p := range processes {
		if name, _ := p.Comm(); name != "meshd" {
			continue
		}
		// The files of a process with a capability are hidden even from its own user. Then it is
		// enough that the socket belongs to that user.
		files, _ := p.FileDescriptorTargets()
		status, err := p.NewStatus()
		isRunning := err == nil && status.VmSize > 0 // one that has ended has no files either
		isHidden := isRunning && !slices.ContainsFunc(files, func(f string) bool { return f != "" })
		for _, s := range sockets {
			if slices.Contains(files, fmt.Sprintf("socket:[%d]", s.Inode)) || isHidden && s.UID == status.UIDs[1] {
				return true
			}
		}
	}
	return false
}

// Owners returns the users whose sockets may get the connections to an address IP:PORT of this host.
func Owners(addr string) (uids []int) {
	host, _, _ := net.SplitHostPort(addr)
	for _, s := range listenersAt(addr) {
		if s.LocalAddr.IsUnspecified() || s.LocalAddr.Equal(net.ParseIP(host)) {
			uids = append(uids, int(s.UID))
		}
	}
	return uids
}

// listenersAt returns the listening sockets with the port of an address, whatever their IP is.
func listenersAt(addr string) (found procfs.NetTCP) {
	_, port, _ := net.SplitHostPort(addr)
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return nil
	}
	//lint:ignore SA1019 the suggested package asks netlink, which is faster and builds on Linux only
	tcp, _ := proc.NetTCP() // after an error there are no lines
	//lint:ignore SA1019 the same
	tcp6, _ := proc.NetTCP6()
	for _, s := range slices.Concat(tcp, procfs.NetTCP(tcp6)) {
		if s.St == listening && fmt.Sprint(s.LocalPort) == port {
			found = append(found, s)
		}
	}
	return found
}
