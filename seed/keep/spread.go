package keep

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/meshproto"
)

const (
	protocol        = "/meshd/keep/" + meshproto.Version
	maxStreams      = 64 // served at the same time
	exchangeTimeout = 5 * time.Second
)

// exchange sends the wishes of this node to a peer, and takes those of the peer.
func (k *Keeper) exchange(ctx context.Context, p peer.ID) error {
	return ask.Peer(ctx, k.host, p, protocol, func(s io.ReadWriter) error {
		if err := json.NewEncoder(s).Encode(k.messageFor(ctx, p, message{})); err != nil {
			return err
		}
		theirs, err := readMessage(s)
		k.take(theirs)
		return err
	})
}

// answer takes the wishes of a peer, and sends all that this node has then.
func (k *Keeper) answer(ctx context.Context, from peer.ID, s io.ReadWriter) error {
	theirs, err := readMessage(s)
	if err != nil {
		return err
	}
	k.take(theirs)
	return json.NewEncoder(s).Encode(k.messageFor(ctx, from, theirs))
}

// messageFor returns the wishes that a peer may get. theirs is what the peer has sent. A peer that
// has named an image already learns nothing from a wish for it, but has to hear when that ends.
func (k *Keeper) messageFor(ctx context.Context, p peer.ID, theirs message) message {
	m := k.message()
	isSecret := func(w Wish) bool {
		return w.TrustedOnly && !slices.ContainsFunc(theirs.Wishes, func(known Wish) bool { return known.Image == w.Image })
	}
	if slices.ContainsFunc(m.Wishes, isSecret) && !k.cfg.Trusts(ctx, p) {
		m.Wishes = slices.DeleteFunc(m.Wishes, isSecret)
	}
	return m
}
