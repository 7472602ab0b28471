package api

import (
	"context"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/meshd-project/meshd/node/admin"
)

// Invite is the response of /v1/invite: what a new host has to know of this node. It names the key
// file, but does not have the key, so the admin API lets nobody into the mesh.
type Invite struct {
	PeerID  string   `json:"peer_id"`
	KeyFile string   `json:"mesh_key_file"` // "" if the node has no --mesh-key
	Addrs   []string `json:"addrs"`         // of this node, as IP:PORT
	Trusted []string `json:"trusted"`       // the nodes that it trusts, as values of --bootstrap
	// Restrictions are the names of those settings of this node that limit who is a member.
	Restrictions []string `json:"restrictions"`
}

func (a *API) getInvite(w http.ResponseWriter, r *http.Request) error {
	c := a.Config.P2P
	out := Invite{PeerID: a.Host.ID().String(), Addrs: hostPorts(a.Host.Addrs()), Trusted: a.trustedAddrs(r.Context()), Restrictions: []string{}}
	if c.MeshKey != "" {
		out.KeyFile, _ = filepath.Abs(c.MeshKey) // the node has read it, so its directory exists
	}
	if c.AllowPeers != "" {
		out.Restrictions = append(out.Restrictions, "allow-peers")
	}
	if c.OperatorPublic != "" {
		out.Restrictions = append(out.Restrictions, "operator-public")
	}
	return admin.WriteJSON(w, http.StatusOK, out)
}

// trustedAddrs returns where the nodes of --tag-peers are.
func (a *API) trustedAddrs(ctx context.Context) []string {
	out := []string{}
	for _, name := range a.Config.Mirror.TagPeers {
		if name == "bootstrap" {
			out = append(out, a.bootstrapForOthers(ctx)...)
		}
		id, err := peer.Decode(name)
		if err != nil {
			continue
		}
		// The member itself has named these addresses, so they count only together with its id.
		member, _ := a.Topology.Member(id)
		for _, addr := range member.Addrs {
			if manet.IsThinWaist(addr) {
				out = append(out, addr.String()+"/p2p/"+name)
			}
		}
	}
	return out
}

// bootstrapForOthers returns the values of --bootstrap in a form that another host can use. Names
// stay names, so that the other host follows them too.
func (a *API) bootstrapForOthers(ctx context.Context) (out []string) {
	for _, value := range a.Config.P2P.Bootstrap {
		switch {
		case value == "mdns": // nodes that are found this way are not trusted
		case strings.HasPrefix(value, "file:"):
			for _, id := range a.Bootstrap.Named(ctx) {
				out = append(out, hostPorts(a.Bootstrap.AddrsOf(id))...)
			}
		default:
			out = append(out, value)
		}
	}
	return out
}

// hostPorts returns addresses as IP:PORT, those of IPv4 first.
func hostPorts(addrs []multiaddr.Multiaddr) []string {
	out := []string{}
	for _, a := range addrs {
		if _, addr, err := manet.DialArgs(a); err == nil {
			out = append(out, addr)
		}
	}
	slices.Sort(out) // "[" sorts after the digits
	return out
}
