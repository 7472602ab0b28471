package reach

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/meshproto"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// Protocol is the libp2p protocol of the question, which the package comment describes.
const Protocol = "/meshd/reach/" + meshproto.Version

const (
	tryTimeout   = 3 * time.Second
	askTimeout   = tryTimeout + time.Second
	maxAddrs     = 4        // control addresses of a member that are tried
	maxQuestions = 16       // answered at the same time
	maxAnswer    = 16 << 10 // bytes
	maxStrangers = 64
)

// Config has what a Reach needs. All fields are required.
type Config struct {
	Host host.Host
	// Member returns what is known about a member.
	Member func(peer.ID) (topology.Member, bool)
	// Identify returns the peer id of the node at the control port ip:port.
	Identify func(ctx context.Context, addr string) (peer.ID, error)
	// Serves returns nil if the node with this id answers at the data port ip:port.
	Serves func(ctx context.Context, addr string, id peer.ID) error
	// Strangers returns the IP addresses from which somebody keeps connecting with another mesh key.
	Strangers func() []string
}

// Reach tries the ports of other nodes, and answers their questions.
type Reach struct {
	cfg  Config
	stop func()
}

// Answer says which ports of this node another node has reached.
type Answer struct {
	Control   bool     `json:"control"`
	Data      bool     `json:"data"`
	Strangers []string `json:"strangers,omitempty"`

	// From is the address from which the other node sees this node connect. The other node has
	// tested the ports at that address too.
	From          netip.Addr `json:"from,omitzero"`
	ControlAtFrom bool       `json:"control_at_from,omitempty"`
	DataAtFrom    bool       `json:"data_at_from,omitempty"`
	// Unsure means that a port has accepted the connection, but not answered in time, as on a busy
	// host.
	Unsure bool `json:"unsure,omitempty"`
}

// New returns a Reach that answers other nodes from now on.
func New(cfg Config) *Reach {
	r := &Reach{cfg: cfg}
	r.stop = ask.Serve(cfg.Host, Protocol, maxQuestions, askTimeout, r.answer)
	return r
}

// Close stops answering other nodes.
func (r *Reach) Close() error {
	r.stop()
	return nil
}

// Try connects to the two ports of a member, at the addresses that it announces. The errors say why a
// port cannot be used, nil if it can.
func (r *Reach) Try(ctx context.Context, m topology.Member) (control, data error) {
	var addrs []string
	for _, a := range m.Addrs {
		if _, addr, err := manet.DialArgs(a); err == nil {
			addrs = append(addrs, addr)
		}
	}
	if len(addrs) > maxAddrs { // the last one may be the one outside of a NAT
		addrs = slices.Delete(addrs, maxAddrs-1, len(addrs)-1)
	}
	dataAddrs := []string{m.DataAddr}
	if data, err := netip.ParseAddrPort(m.DataAddr); err == nil && m.DataHost == "" && data.Addr() != m.From && isAnnounced(m, m.From) {
		dataAddrs = append(dataAddrs, netip.AddrPortFrom(m.From, data.Port()).String())
	}
	return r.try(ctx, m.ID, addrs, dataAddrs)
}

func isAnnounced(m topology.Member, ip netip.Addr) bool {
	return ip.IsValid() && slices.ContainsFunc(m.Addrs, func(a multiaddr.Multiaddr) bool { return p2p.IPOf(a) == ip })
}

// try connects to the control port and the data port of a node, each at some addresses.
func (r *Reach) try(ctx context.Context, id peer.ID, controlAddrs, dataAddrs []string) (control, data error) {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { control = tryAny(ctx, id, controlAddrs, r.identify) })
	wg.Go(func() { data = tryAny(ctx, id, dataAddrs, r.cfg.Serves) })
	wg.Wait()
	return control, data
}

// tryAny returns nil if a node answers at one of the addresses.
func tryAny(ctx context.Context, id peer.ID, addrs []string, answers func(context.Context, string, peer.ID) error) error {
	if len(addrs) == 0 {
		return errors.New("it announces no address")
	}
	ctx, answered := context.WithCancel(ctx)
	defer answered()
	errs := make([]error, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() {
			if errs[i] = answers(ctx, addr, id); errs[i] == nil {
				answered() // the other addresses do not matter
			}
		})
	}
	wg.Wait()
	if slices.Contains(errs, nil) {
		return nil
	}
	return errors.Join(errs...)
}

// identify returns nil if the node with this id answers at a control port.
func (r *Reach) identify(ctx context.Context, addr string, want peer.ID) error {
	id, err := r.cfg.Identify(ctx, addr)
	if err == nil && id != want {
		err = fmt.Errorf("another node answers at %s", addr)
	}
	return err
}

// Ask asks a connected member to try the ports of this node.
func (r *Reach) Ask(ctx context.Context, id peer.ID) (a Answer, err error) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "reach"), askTimeout)
	defer cancel()
	err = ask.Peer(ctx, r.cfg.Host, id, Protocol, func(s io.ReadWriter) error {
		if err := json.NewDecoder(io.LimitReader(s, maxAnswer)).Decode(&a); err != nil {
			return err
		}
		if len(a.Strangers) > maxStrangers {
			return fmt.Errorf("%d strangers", len(a.Strangers))
		}
		if a.From.IsValid() && (a.From.Zone() != "" || !a.From.IsGlobalUnicast() && !a.From.IsLoopback()) {
			a.From = netip.Addr{}
		}
		for _, ip := range a.Strangers {
			if _, err := netip.ParseAddr(ip); err != nil {
				return err
			}
		}
		return nil
	})
	return a, err
}

// answer answers a member that asks to be tried.
func (r *Reach) answer(ctx context.Context, from peer.ID, s io.ReadWriter) error {
	m, ok := r.cfg.Member(from)
	if !ok {
		return errors.New("it has not announced itself")
	}
	var control, data, controlAtFrom, dataAtFrom error
	var wg sync.WaitGroup
	tryFrom := m.From.IsValid() && !m.From.IsLoopback() && (len(m.Addrs) > 1 || !isAnnounced(m, m.From))
	if tryFrom {
		at := func(port uint16) []string { return []string{netip.AddrPortFrom(m.From, port).String()} }
		wg.Go(func() { controlAtFrom, dataAtFrom = r.try(ctx, m.ID, at(p2p.PortFor(m.From, m.Addrs)), at(m.DataPort)) })
	}
	control, data = r.Try(ctx, m)
	if wg.Wait(); !tryFrom {
		controlAtFrom, dataAtFrom = control, data
	}
	return json.NewEncoder(s).Encode(Answer{
		Control: control == nil, Data: data == nil, Strangers: r.cfg.Strangers(),
		From: m.From, ControlAtFrom: m.From.IsValid() && controlAtFrom == nil, DataAtFrom: m.From.IsValid() && dataAtFrom == nil,
		Unsure: errors.Is(control, p2p.ErrNoAnswer) || errors.Is(data, p2p.ErrNoAnswer),
	})
}
