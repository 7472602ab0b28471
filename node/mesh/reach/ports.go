package reach

import (
	"context"
	"net"

	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/node/mesh/topology"
)

// Ports are the numbers of a node's control port and data port.
type Ports struct{ Control, Data string }

// PortsOf returns the ports that a member announces.
func PortsOf(m topology.Member) Ports {
	p := Ports{Data: portOf(m.DataAddr)}
	for _, a := range m.Addrs {
		if _, addr, err := manet.DialArgs(a); err == nil {
			p.Control = portOf(addr)
		}
	}
	return p
}

func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// Closed names those of the ports that are not open, "" if both are.
func (p Ports) Closed(control, data bool) string {
	switch {
	case control && data:
		return ""
	case control:
		return "TCP port " + p.Data
	case data:
		return "TCP port " + p.Control
	}
	return "TCP ports " + p.Control + " and " + p.Data
}

// Closed tries the two ports of a member, and names those that are not open, "" if both are.
func (r *Reach) Closed(ctx context.Context, m topology.Member) string {
	control, data := r.Try(ctx, m)
	return PortsOf(m).Closed(control == nil, data == nil)
}
