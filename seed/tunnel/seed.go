package tunnel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/origin"
)

const (
	// The streams count towards libp2p's limits, and have to leave room for those of the mesh.
	maxConns, maxHostConns = 768, 48

	idleTime = 5 * time.Minute // a registry may need minutes for an answer
)

// Dialer connects to a target, or refuses it.
type Dialer func(context.Context, origin.Target) (origin.Carried, error)

// server is a seed's end of the tunnels.
type server struct {
	dial    Dialer
	conns   *share.Slots // by host
	carried connSet
}

// Serve carries the connections of other members. stop closes them, and waits for that.
func Serve(h host.Host, dial Dialer) (stop func()) {
	life, end := context.WithCancel(context.Background())
	srv := &server{dial: dial, conns: share.New(maxConns, maxHostConns)}
	streams := share.New(2*maxConns, 2*maxHostConns) // with those that wait
	h.SetStreamHandler(Protocol, func(s network.Stream) {
		release, ok := streams.Try(string(s.Conn().RemotePeer()))
		if !ok {
			_ = s.Reset()
			return
		}
		defer release()
		defer context.AfterFunc(life, func() { _ = s.Reset() })()
		if err := srv.serve(life, s); err != nil {
			_ = writeMessage(s, reply{Error: fmt.Sprintf("%.500s", err)})
		}
		_ = s.Close()
	})
	return func() {
		h.RemoveStreamHandler(Protocol)
		end()
		streams.Close()
	}
}

// serve carries one connection, or returns why it does not.
func (srv *server) serve(life context.Context, s network.Stream) error {
	opening, cancel := context.WithTimeout(life, openTimeout)
	defer cancel()
	_ = s.SetDeadline(time.Now().Add(openTimeout))
	var to origin.Target
	if err := readMessage(s, &to); err != nil {
		return err
	}
	from := s.Conn().RemotePeer()
	release, err := srv.takePlace(opening, from)
	if err != nil {
		return errors.New("too many connections through this seed")
	}
	defer release()
	c, err := srv.dial(opening, to)
	if err != nil {
		log.Infow("tunnel refused", "peer", from, "origin", to.Registry, "err", err)
		return err
	}
	defer c.Close()
	if err := writeMessage(s, reply{Private: c.Private}); err != nil {
		return err
	}
	_ = s.SetDeadline(time.Time{})
	srv.carry(life, s, c)
	return nil
}

// takePlace waits for a place for a host's connection, and frees one if an idle connection has it.
func (srv *server) takePlace(ctx context.Context, host peer.ID) (release func(), err error) {
	if release, ok := srv.conns.Try(string(host)); ok {
		return release, nil
	}
	for {
		srv.carried.makeRoom(host)
		wait, cancel := context.WithTimeout(ctx, time.Second)
		release, err = srv.conns.Wait(wait, string(host))
		cancel()
		if err == nil || ctx.Err() != nil {
			return release, err
		}
	}
}

// carry copies bytes in both directions until one side closes, both are idle, or ctx ends.
func (srv *server) carry(ctx context.Context, s network.Stream, c net.Conn) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	tracked := srv.carried.add(s.Conn().RemotePeer(), end)
	defer srv.carried.remove(tracked)
	var both sync.WaitGroup
	pass := func(to io.Writer, from io.Reader) {
		defer end()
		_, _ = io.Copy(noting{to, tracked}, from)
	}
	both.Go(func() { pass(c, s) })
	both.Go(func() { pass(s, c) })
	for left := idleTime; left > 0 && sleep.For(ctx, left); {
		left = idleTime - tracked.idle()
	}
	_ = c.Close()
	_ = s.Close() // not Reset: the host still gets what has been written
	both.Wait()
}
