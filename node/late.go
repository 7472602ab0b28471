package node

import (
	"context"
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/mirror/origin/logins"
	"github.com/meshd-project/meshd/node/admin/api"
)

// lateParts lists the parts that are used by parts made before them. takeOver sets them when the
// node is complete, before any task runs. If the start fails or is abandoned, they are never set.
type lateParts struct {
	mesh     *late[*mesh]              // for seedTunnel, ownPorts and meshCallbacks
	exchange *late[*exchange.Exchange] // for meshCallbacks
	traces   *late[*tracing.Tracer]    // for the port and the mirror; nil without a collector
	logins   *late[*logins.Turns]      // for lateLoginTurns
	api      *late[*api.API]           // for the admin and metrics servers
}

func newLateParts() lateParts {
	return lateParts{
		mesh: newLate[*mesh](), exchange: newLate[*exchange.Exchange](), traces: newLate[*tracing.Tracer](), api: newLate[*api.API](),
		logins: newLate[*logins.Turns](),
	}
}

// late is a part that may not exist yet, so each user has to say what happens without it. It is safe
// for concurrent use.
type late[T any] struct {
	isSet chan struct{} // closed when part may be read
	part  T
}

func newLate[T any]() *late[T] { return &late[T]{isSet: make(chan struct{})} }

// set hands the part to its users. It may be called once.
func (l *late[T]) set(part T) {
	l.part = part
	close(l.isSet)
}

// get returns the part if it is set. It does not wait.
func (l *late[T]) get() (part T, ok bool) {
	select {
	case <-l.isSet:
		return l.part, true
	default:
		return part, false
	}
}

// await waits for the part. ok is false if ctx ends before it is set.
func (l *late[T]) await(ctx context.Context) (part T, ok bool) {
	select {
	case <-l.isSet:
	case <-ctx.Done():
	}
	return l.get()
}

// meshCallbacks lets the mesh call parts that are made after it. The libp2p host gets connections
// before the node is complete, and its calls do nothing until then. No change of a member is lost,
// because only tasks report such changes, and they start later.
type meshCallbacks struct {
	mesh     *late[*mesh]
	exchange *late[*exchange.Exchange]
}

func (c meshCallbacks) forwarders(to peer.ID) []peer.ID {
	if m, ok := c.mesh.get(); ok {
		return m.topology.Forwarders(to)
	}
	return nil
}

func (c meshCallbacks) heard(from netip.Addr, within time.Duration) bool {
	x, ok := c.exchange.get()
	return ok && x.Heard(from, within)
}

func (c meshCallbacks) hostSilent(id peer.ID) {
	if x, ok := c.exchange.get(); ok {
		x.HostSilent(id)
	}
}

func (c meshCallbacks) setMember(m swarm.Member, dataAddr string) {
	if x, ok := c.exchange.get(); ok {
		x.SetMember(m, dataAddr)
	}
}

func (c meshCallbacks) removeMember(id peer.ID) {
	if x, ok := c.exchange.get(); ok {
		x.RemoveMember(id)
	}
}
