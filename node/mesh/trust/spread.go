package trust

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/ask"
)

const (
	protocolID      = "/meshd/revoked/1"
	exchangeTimeout = 5 * time.Second
	maxStreams      = 16 // inbound streams served at the same time
)

// Run exchanges revocation lists with the peers of h and disconnects peers that are not admitted,
// until ctx is done. It calls removed for each peer that it disconnects.
func (g *Gate) Run(ctx context.Context, h host.Host, removed func(peer.ID)) error {
	g.mu.Lock()
	g.disconnect = func() { g.disconnectRefused(h, removed) }
	g.mu.Unlock()
	g.disconnectRefused(h, removed)
	if g.operator == nil {
		<-ctx.Done()
		return nil
	}
	defer ask.Serve(h, protocolID, maxStreams, exchangeTimeout, g.answer)()
	ask.Spread(ctx, h, g.changed, func(ctx context.Context, p peer.ID) error { return g.exchange(ctx, h, p) })
	return nil
}

// disconnectRefused closes the connections to peers that are not admitted.
func (g *Gate) disconnectRefused(h host.Host, removed func(peer.ID)) {
	list, _ := g.Revoked()
	for _, p := range list.Peers {
		if p != g.self {
			removed(p)
		}
	}
	for _, p := range h.Network().Peers() {
		if !g.Admits(p) {
			removed(p)
			h.Network().ClosePeer(p) //nolint:errcheck
		}
	}
}

// exchange sends this node's revocation list to a peer, and takes the peer's list.
func (g *Gate) exchange(ctx context.Context, h host.Host, p peer.ID) error {
	_, mine := g.Revoked()
	var theirs []byte
	err := ask.Peer(ctx, h, p, protocolID, func(s io.ReadWriter) (err error) {
		if err := writeFrame(s, mine); err != nil {
			return err
		}
		theirs, err = readFrame(s)
		return err
	})
	if err == nil {
		g.takeFrom(p, theirs)
	}
	return err
}

// answer takes the revocation list of a peer, and sends this node's.
func (g *Gate) answer(_ context.Context, from peer.ID, s io.ReadWriter) error {
	theirs, err := readFrame(s)
	if err != nil {
		return err
	}
	_, mine := g.Revoked()
	if err := writeFrame(s, mine); err != nil {
		return err
	}
	g.takeFrom(from, theirs)
	return nil
}

// takeFrom applies the list of a peer, which may have none, if it is newer than this node's.
func (g *Gate) takeFrom(p peer.ID, list []byte) {
	if len(list) == 0 {
		return
	}
	if err := g.Take(list); err != nil && !errors.Is(err, ErrOld) {
		log.Warnw("ignoring a peer's revocation list", "peer", p, "err", err)
	}
}

func writeFrame(w io.Writer, data []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...))
	return err
}

func readFrame(r io.Reader) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > MaxList {
		return nil, fmt.Errorf("%w: %d bytes", ErrList, n)
	}
	data := make([]byte, n)
	_, err := io.ReadFull(r, data)
	return data, err
}
