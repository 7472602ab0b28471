package doctor

import (
	"context"
	"slices"
)

// TroubleSeenByPeers asks a few peers, and returns a sentence for each fault that they see: a port of
// this node is closed, or a host tries to join with another key. Without peers it returns nothing,
// because WhyAlone covers that case.
func (n *Node) TroubleSeenByPeers(ctx context.Context) []string {
	if n.Topology.Connected() == 0 {
		return nil
	}
	s := n.askAround(ctx, n.otherHosts())
	return s.troubles()
}

func (s *survey) troubles() (out []string) {
	if closed := s.closedToAll(); closed != "" {
		out = append(out, closed+" cannot be reached")
	}
	if others := s.withOtherKey(); len(others) > 0 {
		out = append(out, "the mesh key is not the same on "+someOf(others)+": run `meshd doctor` there")
	}
	return out
}

// closedToAll names the ports of this node to which none of the members that have tried can connect.
func (s *survey) closedToAll() string {
	var tried, control, data bool
	for _, t := range s.tests {
		if t.err == nil {
			tried = true
			control = control || t.Control
			data = data || t.Data
		}
	}
	if !tried {
		return ""
	}
	return s.ports.Closed(control, data)
}

// MissingMembers pings the members, and returns a sentence that names those that are not connected or
// do not respond, or nothing. It applies only to a small mesh, in which all members stay connected.
func (n *Node) MissingMembers(ctx context.Context) []string {
	if len(n.Topology.Members()) >= n.Config.Sizes.OrDefault().Small {
		return nil
	}
	n.Topology.CheckAll(ctx)
	var names []string
	for _, m := range n.Topology.Members() {
		if !m.Connected || m.Silent {
			names = append(names, describe(m).name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return []string{"no working connection to " + someOf(names)}
}
