package keep

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/ask"
)

const (
	protocol        = "/meshd/keep/1"
	maxStreams      = 64 // served at the same time
	exchangeTimeout = 5 * time.Second
)

// exchange sends the wishes of this node to a peer, and takes those of the peer.
func (k *Keeper) exchange(ctx context.Context, p peer.ID) error {
	return ask.Peer(ctx, k.host, p, protocol, func(s io.ReadWriter) error {
		if err := json.NewEncoder(s).Encode(k.message()); err != nil {
			return err
		}
		theirs, err := readMessage(s)
		k.take(theirs)
		return err
	})
}

// answer takes the wishes of a peer, and sends all that this node has then.
func (k *Keeper) answer(_ context.Context, _ peer.ID, s io.ReadWriter) error {
	theirs, err := readMessage(s)
	if err != nil {
		return err
	}
	k.take(theirs)
	return json.NewEncoder(s).Encode(k.message())
}
