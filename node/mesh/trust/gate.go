package trust

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"sync"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

var log = logging.Logger("meshd/trust")

// Errors of Gate.Take, besides those that wrap ErrList.
var (
	ErrNoOperator = errors.New("no operator key: set --operator-public")
	ErrOld        = errors.New("revocation list is not newer than the current one")
)

// Gate decides which peers may be members. Use NewGate.
type Gate struct {
	self     peer.ID
	operator ed25519.PublicKey  // nil: nobody can revoke peers
	save     func([]byte) error // writes a new list to disk

	mu         sync.Mutex
	allow      map[peer.ID]bool // nil: all peers
	list       List
	raw        []byte // the signed document of list
	revoked    map[peer.ID]bool
	disconnect func()        // closes connections to peers that are no longer admitted; set by Run
	changed    chan struct{} // capacity 1: send the new list to all peers
}

// NewGate returns a gate that admits all peers except those on a revocation list. kept is the list
// that an earlier run has saved. It is nil if there is none, and ignored if the operator did not
// sign it. operator may be nil. save stores a new list.
func NewGate(self peer.ID, operator ed25519.PublicKey, kept []byte, save func([]byte) error) *Gate {
	g := &Gate{self: self, operator: operator, save: save, changed: make(chan struct{}, 1)}
	if operator == nil || len(kept) == 0 {
		return g
	}
	list, err := Parse(kept, operator)
	if err != nil {
		log.Warnw("ignoring the saved revocation list", "err", err)
		return g
	}
	g.setList(list, kept)
	return g
}

func (g *Gate) setList(list List, raw []byte) {
	g.list, g.raw, g.revoked = list, raw, make(map[peer.ID]bool, len(list.Peers))
	for _, p := range list.Peers {
		g.revoked[p] = true
	}
}

// Admits reports whether a peer may be a member. This node always may.
func (g *Gate) Admits(p peer.ID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return p == g.self || !g.revoked[p] && (g.allow == nil || g.allow[p])
}

// Allow admits only the given peers, or all peers if peers is nil. It disconnects the peers that
// are not admitted any more.
func (g *Gate) Allow(peers []peer.ID) {
	g.mu.Lock()
	g.allow = nil
	if peers != nil {
		g.allow = make(map[peer.ID]bool, len(peers))
		for _, p := range peers {
			g.allow[p] = true
		}
	}
	cut := g.disconnect
	g.mu.Unlock()
	if cut != nil {
		cut()
	}
}

// Revoked returns the revocation list in force, and the signed document from which it was parsed.
func (g *Gate) Revoked() (List, []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return List{g.list.Serial, slices.Clone(g.list.Peers)}, g.raw
}

// Take applies a list that the operator signed and that is newer than the current one: it saves
// the list, disconnects the revoked peers and sends the list to all other peers. It fails with
// ErrNoOperator, ErrOld or an error that wraps ErrList. If the list cannot be saved, Take applies
// it nevertheless, and returns the error.
func (g *Gate) Take(raw []byte) error {
	if g.operator == nil {
		return ErrNoOperator
	}
	list, err := Parse(raw, g.operator)
	if err != nil {
		return err
	}
	g.mu.Lock()
	if list.Serial <= g.list.Serial {
		g.mu.Unlock()
		return ErrOld
	}
	g.setList(list, slices.Clone(raw))
	err = g.save(g.raw)
	cut, self := g.disconnect, g.revoked[g.self]
	g.mu.Unlock()
	log.Warnw("new revocation list", "serial", list.Serial, "count", len(list.Peers))
	if self {
		log.Errorw("this node has been revoked, other nodes refuse it", "peer", g.self)
	}
	if cut != nil {
		cut()
	}
	select {
	case g.changed <- struct{}{}:
	default:
	}
	if err != nil {
		return fmt.Errorf("save revocation list: %w", err)
	}
	return nil
}

// InterceptPeerDial implements connmgr.ConnectionGater.
func (g *Gate) InterceptPeerDial(p peer.ID) bool { return g.Admits(p) }

// InterceptAddrDial implements connmgr.ConnectionGater.
func (g *Gate) InterceptAddrDial(p peer.ID, _ multiaddr.Multiaddr) bool { return g.Admits(p) }

// InterceptAccept implements connmgr.ConnectionGater. The peer's id is not known yet.
func (g *Gate) InterceptAccept(network.ConnMultiaddrs) bool { return true }

// InterceptSecured implements connmgr.ConnectionGater.
func (g *Gate) InterceptSecured(_ network.Direction, p peer.ID, _ network.ConnMultiaddrs) bool {
	return g.Admits(p)
}

// InterceptUpgraded implements connmgr.ConnectionGater. It checks again, because the peer may have
// been revoked during the handshake.
func (g *Gate) InterceptUpgraded(c network.Conn) (bool, control.DisconnectReason) {
	return g.Admits(c.RemotePeer()), 0
}

var _ connmgr.ConnectionGater = (*Gate)(nil)
