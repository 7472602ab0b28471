package api

import (
	"net/http"
	"time"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// Peer is a host in /v1/peers: a member, or one that was a member within the last day.
type Peer struct {
	PeerID      string    `json:"peer_id"`
	Host        string    `json:"host"`    // its name, "" while unknown
	Version     string    `json:"version"` // of meshd, "" while unknown
	Zone        string    `json:"zone"`
	Inferred    bool      `json:"zone_inferred"` // the peer inferred its zone from round-trip times
	Seed        bool      `json:"seed"`
	Relay       bool      `json:"relay"`
	Connected   bool      `json:"connected"`
	Silent      bool      `json:"silent,omitempty"`      // it is connected, but does not answer pings
	Unreachable bool      `json:"unreachable,omitempty"` // it says that other members cannot dial it
	Via         string    `json:"via,omitempty"`         // name of the member that forwards the connection
	Gone        bool      `json:"gone,omitempty"`        // it is no member any more
	LastSeen    time.Time `json:"last_seen,omitzero"`    // when it was last connected, or last known as a member
	RTT         float64   `json:"rtt_ms"`                // 0 while unknown
	Estimated   bool      `json:"rtt_estimated"`         // rtt_ms is not measured but estimated from coordinates
	RTTAge      float64   `json:"rtt_age_seconds"`       // since the last round of pings, 0 if there was none
	Rounds      int       `json:"rtt_rounds"`            // of pings on this connection
	Distrust    bool      `json:"coordinate_distrusted"`
	Speed       int64     `json:"speed"` // bytes a second at which it has sent pieces to this node in the last hour; 0 if it sent none
	DataAddr    string    `json:"data_addr"`
	Addrs       []string  `json:"addrs"`
}

// getPeers lists the members, and with ?gone=true also the hosts that are gone. With ?check=true
// it first pings those that are connected.
func (a *API) getPeers(w http.ResponseWriter, r *http.Request) error {
	withGone := r.URL.Query().Get("gone") == "true"
	if r.URL.Query().Get("check") == "true" {
		a.Topology.CheckAll(r.Context())
	}
	out := []Peer{}
	speeds := a.Exchange.PeerSpeeds()
	for _, h := range a.Topology.Hosts() {
		if withGone || !h.Gone {
			p := newPeer(h)
			p.Speed = speeds[h.ID]
			if h.Via != "" {
				p.Via = a.Topology.Name(h.Via)
			}
			out = append(out, p)
		}
	}
	return admin.WriteJSON(w, http.StatusOK, out)
}

func newPeer(h topology.Member) Peer {
	p := Peer{
		PeerID: h.ID.String(), Gone: h.Gone, LastSeen: h.LastSeen, Host: h.Agent.Host, Version: h.Agent.Version, Zone: h.Zone, Inferred: h.Inferred, Seed: h.Seed, Relay: h.Relay,
		Connected: h.Connected, RTT: milliseconds(h.RTT), Rounds: h.Rounds, Distrust: h.Distrust, DataAddr: h.DataAddr, Addrs: []string{},
		Silent: h.Silent, Unreachable: h.Unreachable,
	}
	if h.RTT == 0 && h.Estimate > 0 {
		p.RTT, p.Estimated = milliseconds(h.Estimate), true
	}
	if h.Rounds > 0 {
		p.RTTAge = time.Since(h.Measured).Seconds()
	}
	for _, a := range h.Addrs {
		p.Addrs = append(p.Addrs, a.String())
	}
	return p
}
