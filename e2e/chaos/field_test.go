//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// field is the network and the disks of the nodes. For root each node has a small disk and a
// network namespace, and a bridge connects the namespaces. For other users each node has a
// loopback address and a directory.
type field struct {
	net   harness.Network
	root  bool
	hub   *netlink.Handle
	spots []*spot
	cuts  map[[2]int]int // number of present faults that block packets from one spot to another
}

// spot is where a node runs: its addresses, its disk and its network namespace.
type spot struct {
	addr, admin string
	dir         string             // of the disk
	ns          *testbed.Namespace // nil if the node has a loopback address
	http        *http.Client       // connects from inside the namespace
}

// registrySpot stands for the registry in calls of cut and mend. The nodes have the numbers from 0
// on.
const registrySpot = -1

func newField(t *testing.T, nodes int) *field {
	t.Helper()
	f := &field{root: os.Geteuid() == 0, cuts: map[[2]int]int{}}
	if !f.root {
		f.net = harness.NewNetwork(t)
		for i := range nodes {
			f.spots = append(f.spots, &spot{addr: f.net.Host(i + 1), admin: f.net.Host(i + 1), dir: filepath.Join(t.TempDir(), "data"), http: harness.HTTPClient})
		}
		return f
	}
	f.net = harness.Network{Prefix: "10.77.0"}
	var err error
	f.hub, err = netlink.NewHandle()
	harness.Must(t, err)
	lo, err := f.hub.LinkByName("lo")
	harness.Must(t, err)
	harness.Must(t, f.hub.LinkSetUp(lo))
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "hub"}}
	harness.Must(t, f.hub.LinkAdd(bridge))
	for _, i := range []int{200, 201} {
		harness.Must(t, f.hub.AddrAdd(bridge, f.cidr(i)))
	}
	harness.Must(t, f.hub.LinkSetUp(bridge))
	for i := range nodes {
		f.spots = append(f.spots, f.newSpot(t, i, bridge))
	}
	return f
}

func (f *field) cidr(i int) *netlink.Addr {
	return &netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP(f.net.Host(i)), Mask: net.CIDRMask(24, 32)}}
}

// newSpot makes a namespace for node i, with an interface on the bridge, and mounts a disk.
func (f *field) newSpot(t *testing.T, i int, bridge netlink.Link) *spot {
	t.Helper()
	s := &spot{addr: f.net.Host(i + 1), admin: "127.0.0.1", dir: filepath.Join(t.TempDir(), "disk")}
	var err error
	s.ns, err = testbed.NewNamespace()
	harness.Must(t, err)
	name := fmt.Sprint("node-", i+1)
	harness.Must(t, f.hub.LinkAdd(&netlink.Veth{
		LinkAttrs: netlink.LinkAttrs{Name: name, MasterIndex: bridge.Attrs().Index}, PeerName: "eth0", PeerNamespace: s.ns.FD(),
	}))
	outside, err := f.hub.LinkByName(name)
	harness.Must(t, err)
	harness.Must(t, f.hub.LinkSetUp(outside))
	inside, err := s.ns.Links.LinkByName("eth0")
	harness.Must(t, err)
	harness.Must(t, s.ns.Links.AddrAdd(inside, f.cidr(i+1)))
	harness.Must(t, s.ns.Links.LinkSetUp(inside))
	harness.Must(t, os.Mkdir(s.dir, 0o700))
	harness.Must(t, unix.Mount("tmpfs", s.dir, "tmpfs", 0, fmt.Sprintf("size=%dm,mode=700", chaosDiskMiB)))
	t.Cleanup(func() { _ = unix.Unmount(s.dir, unix.MNT_DETACH) })
	s.http = &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: s.ns.DialContext}}
	return s
}

// do runs f in the spot's network namespace, so that processes that f starts have that network.
func (s *spot) do(f func() error) error {
	if s.ns == nil {
		return f()
	}
	return s.ns.Do(f)
}

// cut drops all packets from one spot to another, or to the registry, until mend is called as
// often as cut.
func (f *field) cut(from, to int) error {
	f.cuts[[2]int{from, to}]++
	if f.cuts[[2]int{from, to}] > 1 {
		return nil
	}
	return f.spots[from].ns.Links.RouteAdd(f.hole(to))
}

// mend undoes one call of cut. Packets pass again when all are undone.
func (f *field) mend(from, to int) error {
	f.cuts[[2]int{from, to}]--
	if f.cuts[[2]int{from, to}] > 0 {
		return nil
	}
	return f.spots[from].ns.Links.RouteDel(f.hole(to))
}

// hole returns a route that drops all packets to a spot or to the registry.
func (f *field) hole(to int) *netlink.Route {
	addr := f.net.Host(201)
	if to != registrySpot {
		addr = f.spots[to].addr
	}
	return &netlink.Route{Dst: &net.IPNet{IP: net.ParseIP(addr), Mask: net.CIDRMask(32, 32)}, Type: unix.RTN_BLACKHOLE}
}

// ballast returns the path of the file that fill writes to use up the disk.
func (s *spot) ballast() string { return filepath.Join(s.dir, "ballast") }

// fill writes a file that leaves no space on the disk.
func (s *spot) fill() error {
	file, err := os.OpenFile(s.ballast(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	size := int64(0)
	for step := int64(64 * harness.MiB); step >= 4<<10; {
		switch err := unix.Fallocate(int(file.Fd()), 0, size, step); {
		case err == nil:
			size += step
		case errors.Is(err, unix.ENOSPC):
			step /= 4
		case !errors.Is(err, unix.EINTR):
			return fmt.Errorf("fill %s: %w", s.dir, err)
		}
	}
	return nil
}

// drain removes the file that fill has written.
func (s *spot) drain() error { return os.Remove(s.ballast()) }
