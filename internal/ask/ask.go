// Package ask carries a question to another node and its answer back, on a libp2p stream of their own.
package ask

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/meshd-project/meshd/internal/share"
)

var log = logging.Logger("meshd/ask")

// closeWindow is longer than a round trip, and shorter than the time that it takes to give up on a
// dead host.
const closeWindow = time.Second

// Peer opens a stream to a node, on which talk writes the question and reads the answer. When ctx
// ends, talk fails. Either node may close the connection as idle just when the question is sent.
// So if an open connection closes within closeWindow, Peer asks once more.
func Peer(ctx context.Context, h host.Host, id peer.ID, p protocol.ID, talk func(io.ReadWriter) error) error {
	conns, began := h.Network().ConnsToPeer(id), time.Now()
	err := askOnce(ctx, h, id, p, talk)
	if err != nil && ctx.Err() == nil && time.Since(began) < closeWindow && slices.ContainsFunc(conns, network.Conn.IsClosed) {
		return askOnce(ctx, h, id, p, talk)
	}
	return err
}

func askOnce(ctx context.Context, h host.Host, id peer.ID, p protocol.ID, talk func(io.ReadWriter) error) error {
	s, err := h.NewStream(ctx, id, p)
	if err != nil {
		return fmt.Errorf("ask %s: %w", id, err)
	}
	defer func() { _ = s.Reset() }()
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	if err := talk(s); err != nil {
		return fmt.Errorf("ask %s: %w", id, err)
	}
	return nil
}

// Serve calls answer for each question of another node. It handles atOnce questions at a time, at
// most half of them from one node, and each for at most timeout. It refuses all further questions.
// stop ends the ctx of the running answers, and waits for them.
func Serve(h host.Host, p protocol.ID, atOnce int, timeout time.Duration, answer func(ctx context.Context, from peer.ID, s io.ReadWriter) error) (stop func()) {
	life, end := context.WithCancel(context.Background())
	slots := share.New(atOnce, (atOnce+1)/2)
	h.SetStreamHandler(p, func(s network.Stream) {
		release, ok := slots.Try(string(s.Conn().RemotePeer()))
		if !ok {
			_ = s.Reset()
			return
		}
		defer release()
		ctx, cancel := context.WithTimeout(life, timeout)
		defer cancel()
		defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
		if err := answer(ctx, s.Conn().RemotePeer(), s); err != nil {
			log.Debugw("cannot answer a peer", "protocol", p, "peer", s.Conn().RemotePeer(), "err", err)
			_ = s.Reset()
			return
		}
		_ = s.Close()
	})
	return sync.OnceFunc(func() {
		h.RemoveStreamHandler(p)
		end()
		slots.Close()
	})
}
