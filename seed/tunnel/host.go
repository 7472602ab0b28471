package tunnel

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/origin"
)

// Dial asks a seed to connect to a target. ctx bounds this call only.
func Dial(ctx context.Context, h host.Host, seed peer.ID, to origin.Target) (origin.Carried, error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	s, err := h.NewStream(ctx, seed, Protocol)
	if err != nil {
		return origin.Carried{}, err
	}
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	var r reply
	if err = writeMessage(s, to); err == nil {
		err = readMessage(s, &r)
	}
	switch {
	case err != nil, r.Error == "":
	case strings.HasSuffix(r.Error, origin.ErrNotCarried.Error()): // the reply has only text
		err = fmt.Errorf("%s: %w", to.Address, origin.ErrNotCarried)
	default:
		err = fmt.Errorf("%q", r.Error)
	}
	if err != nil {
		_ = s.Reset()
		return origin.Carried{}, err
	}
	return origin.Carried{Conn: conn{s}, Private: r.Private}, nil
}

// conn makes a stream a net.Conn.
type conn struct{ network.Stream }

func (conn) LocalAddr() net.Addr  { return &net.TCPAddr{} }
func (conn) RemoteAddr() net.Addr { return &net.TCPAddr{} }
