package memnet

import "net/netip"

// Host is the kernel of one machine.
type Host struct {
	network *Network
	ip      netip.Addr

	crashed   bool
	listeners map[uint16]*listener
	conns     map[*conn]struct{}
	dials     int
	usage     map[uint16]*portUsage
}

// portUsage counts the connections of a host that go to one port number, at this host or at another.
type portUsage struct {
	open, most int
	limit      int // 0: none
}

// AddHost adds a host with an IPv4 address.
func (n *Network) AddHost(ip netip.Addr) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := &Host{
		network: n, ip: ip,
		listeners: make(map[uint16]*listener), conns: make(map[*conn]struct{}), usage: make(map[uint16]*portUsage),
	}
	n.hosts[ip] = h
	return h
}

// IP returns the address of the host.
func (h *Host) IP() netip.Addr { return h.ip }

// CloseAll closes all ports and connections, as the kernel does when a process has ended.
func (h *Host) CloseAll() {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	for _, l := range h.listeners {
		l.close()
	}
	for c := range h.conns {
		c.close()
	}
}

// Crash is like CloseAll, but all later dials of the host fail too. So a program that goes on running
// cannot say goodbye.
func (h *Host) Crash() {
	h.network.mu.Lock()
	h.crashed = true
	h.network.mu.Unlock()
	h.CloseAll()
}

// Limit makes the host close each new connection to a port while it has a number of connections with
// that port number. Those that it has dialed count too. 0 is no limit.
func (h *Host) Limit(port uint16, connections int) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	h.usageOf(port).limit = connections
}

// TakeMostConnections returns the most connections with a port number that the host has had at a
// time, since the last call.
func (h *Host) TakeMostConnections(port uint16) int {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	u := h.usageOf(port)
	most := u.most
	u.most = u.open
	return most
}

func (h *Host) usageOf(port uint16) *portUsage {
	if h.usage[port] == nil {
		h.usage[port] = new(portUsage)
	}
	return h.usage[port]
}

func (u *portUsage) isFull() bool { return u.limit > 0 && u.open >= u.limit }

func (u *portUsage) add() {
	u.open++
	u.most = max(u.most, u.open)
}
