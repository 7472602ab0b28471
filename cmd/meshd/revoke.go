package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/mesh/trust"
)

// revokeCommand is `meshd revoke`, which excludes peers from the mesh or reinstates them.
type revokeCommand struct {
	Peers       []string `arg:"" name:"peer" help:"Peer ids, as 'meshd status' and 'meshd peers --json' show them."`
	OperatorKey string   `required:"" env:"MESHD_OPERATOR_KEY" placeholder:"FILE" help:"File with the operator key from 'meshd key operator'."`
	Undo        bool     `help:"Remove the peers from the revocation list."`
	adminFlags
}

// Run gets the revocation list from a node, changes and signs it, and gives it back to the node,
// which publishes it.
func (r *revokeCommand) Run(ctx context.Context, std cli.Streams) error {
	var peers []peer.ID
	for _, text := range r.Peers {
		p, err := peer.Decode(text)
		if err != nil {
			return cli.Usagef("%q is not a peer id", text)
		}
		peers = append(peers, p)
	}
	key, err := readOperatorKey(r.OperatorKey)
	if err != nil {
		return err
	}
	var now api.Revoked
	if err := r.Do(ctx, http.MethodGet, "/v1/revoked", nil, &now); err != nil {
		return fmt.Errorf("get the revocation list from the node at %s: %w", r.AdminAddr, err)
	}
	list, err := r.next(now, key, peers)
	if err != nil {
		return err
	}
	signed, err := list.Sign(key)
	if err != nil {
		return err
	}
	if err := r.Do(ctx, http.MethodPut, "/v1/revoked", api.RevokedList{List: string(signed)}, &now); err != nil {
		return fmt.Errorf("publish the revocation list at the node at %s: %w", r.AdminAddr, err)
	}
	if _, err := safetext.Fprintf(std.Out, "%d revoked; the node is publishing the list (serial %d)\n", len(now.Peers), now.Serial); err != nil {
		return err
	}
	r.warnIfAlone(ctx, std)
	return r.warnIfSelf(ctx, std, peers)
}

// warnIfSelf warns if the node that receives the list is itself one of the peers to revoke. Other
// nodes will refuse to connect to it, so it cannot publish a later list that reinstates it.
func (r *revokeCommand) warnIfSelf(ctx context.Context, std cli.Streams, peers []peer.ID) error {
	var self struct {
		PeerID string `json:"peer_id"`
	}
	err := r.Do(ctx, http.MethodGet, "/v1/status", nil, &self)
	if err != nil || !slices.ContainsFunc(peers, func(p peer.ID) bool { return p.String() == self.PeerID }) {
		return nil // the list is published in any case
	}
	_, err = safetext.Fprintf(std.Err, "meshd: %s is the node that publishes the list: if other nodes do not get it, repeat this command with the --admin-addr of another node\n", self.PeerID)
	return err
}

// next returns the revocation list that follows the present one (now): with the changes that the
// command line asks for, and a higher serial. It fails if the present list was not signed with the
// operator's key.
func (r *revokeCommand) next(now api.Revoked, key ed25519.PrivateKey, peers []peer.ID) (trust.List, error) {
	list := trust.List{Serial: max(now.Serial+1, uint64(time.Now().UnixMilli()))}
	if now.List != "" {
		old, err := trust.Parse([]byte(now.List), key.Public().(ed25519.PublicKey))
		if err != nil {
			return list, fmt.Errorf("revocation list of the node: %w", err)
		}
		list.Peers = old.Peers
	}
	for _, p := range peers {
		at := slices.Index(list.Peers, p)
		switch {
		case r.Undo && at < 0:
			return list, fmt.Errorf("%s is not revoked", p)
		case r.Undo:
			list.Peers = slices.Delete(list.Peers, at, at+1)
		case at >= 0:
			return list, errors.New(p.String() + " is already revoked")
		default:
			list.Peers = append(list.Peers, p)
		}
	}
	return list, nil
}
