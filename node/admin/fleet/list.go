package fleet

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

const (
	maxMembers = 1 << 15  // in a list, and in a census
	maxList    = 16 << 20 // bytes
	maxLine    = 4 << 10  // bytes
	maxAddrs   = 8        // of a member
)

// listEntry is a line of a list of members. The last line has no peer id.
type listEntry struct {
	ID      peer.ID        `json:"peer_id,omitempty"`
	Addrs   []string       `json:"addrs,omitempty"`
	Data    netip.AddrPort `json:"data_addr,omitzero"`
	Seed    bool           `json:"seed,omitempty"`
	Host    string         `json:"host,omitempty"`
	Version string         `json:"version,omitempty"`
	Suspect bool           `json:"suspect,omitempty"` // see isSuspect
	Ago     Age            `json:"ago,omitempty"`     // of the last sign of life
}

func writeList(w io.Writer, members []topology.Member) error {
	buffer := bufio.NewWriterSize(w, 32<<10)
	lines := json.NewEncoder(buffer)
	for _, m := range members {
		e := listEntry{ID: m.ID, Seed: m.Seed, Host: m.Agent.Host, Version: m.Agent.Version, Suspect: isSuspect(m), Ago: ageOf(m.LastSeen)}
		e.Data, _ = netip.ParseAddrPort(m.DataAddr) // it may be unknown
		for _, a := range m.Addrs {
			e.Addrs = append(e.Addrs, a.String())
		}
		if err := lines.Encode(e); err != nil {
			return err
		}
	}
	return errors.Join(lines.Encode(listEntry{}), buffer.Flush())
}

// readList reads the members of a zone. It keeps only the addresses that pass a filter.
func readList(r io.Reader, zone string, filter func([]multiaddr.Multiaddr) []multiaddr.Multiaddr) (out []topology.Member, err error) {
	lines := bufio.NewScanner(io.LimitReader(r, maxList))
	lines.Buffer(nil, maxLine)
	for len(out) <= maxMembers && lines.Scan() {
		var e listEntry
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			return nil, err
		}
		if e.ID == "" {
			return out, nil
		}
		out = append(out, e.member(zone, filter))
	}
	return nil, cmp.Or(lines.Err(), errors.New("the list of members has no end"))
}

func (e *listEntry) member(zone string, filter func([]multiaddr.Multiaddr) []multiaddr.Multiaddr) topology.Member {
	m := topology.Member{Agent: p2p.Agent{Host: e.Host, Version: e.Version}, Silent: e.Suspect, LastSeen: time.Now().Add(-e.Ago.Duration())}
	m.ID, m.Zone, m.Seed = e.ID, zone, e.Seed
	for _, text := range e.Addrs[:min(len(e.Addrs), maxAddrs)] {
		if a, err := multiaddr.NewMultiaddr(text); err == nil {
			m.Addrs = append(m.Addrs, a)
		}
	}
	m.Addrs = filter(m.Addrs)
	m.Unreachable = slices.ContainsFunc(m.Addrs, p2p.ViaMember.Equal)
	if a, err := p2p.ParseAddr(e.Data.String()); err == nil && len(filter([]multiaddr.Multiaddr{a})) > 0 {
		m.DataAddr, m.DataPort = e.Data.String(), e.Data.Port()
	}
	return m
}
