package tunnel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/seed/origin"
)

const (
	// The streams count towards libp2p's limits, and have to leave room for those of the mesh.
	maxConns, maxHostConns = 768, 48

	idleTime        = 5 * time.Minute // a registry may need minutes for an answer
	crowdedIdleTime = 2 * time.Second // while three quarters of maxConns are open
)

// Dialer connects to a target, or refuses it.
type Dialer func(context.Context, origin.Target) (origin.Carried, error)

// server is a seed's end of the tunnels.
type server struct {
	dial  Dialer
	conns *share.Slots // by host
	open  atomic.Int64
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
	release, err := srv.conns.Wait(opening, string(from))
	if err != nil {
		return errors.New("too many connections through this seed")
	}
	defer release()
	c, err := srv.dial(opening, to)
	if err != nil {
		log.Infow("tunnel refused", "peer", from, "err", err)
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

// carry copies bytes in both directions until one side closes, both are idle, or ctx ends.
func (srv *server) carry(ctx context.Context, s network.Stream, c net.Conn) {
	srv.open.Add(1)
	defer srv.open.Add(-1)
	ctx, end := context.WithCancel(ctx)
	defer end()
	var active atomic.Bool
	var both sync.WaitGroup
	pass := func(to io.Writer, from io.Reader) {
		defer end()
		_, _ = io.Copy(noting{to, &active}, from)
	}
	both.Go(func() { pass(c, s) })
	both.Go(func() { pass(s, c) })
	for idle := time.Duration(0); idle < srv.maxIdle() && sleep.For(ctx, time.Second); {
		if idle += time.Second; active.Swap(false) {
			idle = 0
		}
	}
	_ = c.Close()
	_ = s.Close() // not Reset: the host still gets what has been written
	both.Wait()
}

func (srv *server) maxIdle() time.Duration {
	if srv.open.Load() >= maxConns*3/4 {
		return crowdedIdleTime
	}
	return idleTime
}

// noting is a writer that sets a flag when it is used.
type noting struct {
	to   io.Writer
	used *atomic.Bool
}

func (n noting) Write(p []byte) (int, error) {
	n.used.Store(true)
	return n.to.Write(p)
}
