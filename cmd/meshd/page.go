package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/page"
)

// pageCommand is `meshd page`, which serves the node's web page with the rights of the admin token.
type pageCommand struct {
	adminFlags
	Port uint16 `placeholder:"PORT" help:"Port on loopback at which to serve the page, for a tunnel from another machine (default: a free one)."`
}

// Run prints the link to the page, and serves the page until ctx ends.
func (p *pageCommand) Run(ctx context.Context, std cli.Streams) error {
	c, err := p.Client()
	if err != nil {
		return err
	}
	if err := c.CheckToken(ctx); err != nil {
		return fmt.Errorf("node at %s: %w", p.AdminAddr, err)
	}
	listeners, port, err := listenOnLocalhost(strconv.Itoa(int(p.Port)))
	if err != nil {
		return fmt.Errorf("%w: give another --port", err)
	}
	relay := page.NewRelay(c)
	server := admin.NewServer(relay)
	server.WriteTimeout = 0 // the node limits the time of its responses
	serving, stop := context.WithCancelCause(ctx)
	defer server.Close()
	defer stop(nil)
	server.BaseContext = func(net.Listener) context.Context { return serving }
	for _, l := range listeners {
		go func() { stop(server.Serve(stoppingListener{l, stop})) }()
	}
	fmt.Fprintln(std.Out, relay.Link(port))
	fmt.Fprintln(std.Err, "Open this link in a browser. It works once, and the page works until you press Ctrl-C.")
	<-serving.Done()
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(serving)
}

// stoppingListener calls stop before it gives up its port. The next owner of the port learns the
// page's secret name, and must not use it on a connection that is still open.
type stoppingListener struct {
	net.Listener
	stop context.CancelCauseFunc
}

func (l stoppingListener) Close() error {
	l.stop(errors.New("the page's port has failed"))
	return l.Listener.Close()
}

// listenOnLocalhost opens a port on both addresses that a browser tries for a name under
// "localhost", so that no other program can have one of them. Port "0" means a free one.
func listenOnLocalhost(port string) (listeners []net.Listener, opened string, err error) {
	v4, err := net.Listen("tcp4", net.JoinHostPort("127.0.0.1", port))
	if err != nil {
		return nil, "", err
	}
	_, opened, _ = net.SplitHostPort(v4.Addr().String())
	v6, err := net.Listen("tcp6", net.JoinHostPort("::1", opened))
	switch {
	case err == nil:
		return []net.Listener{v4, v6}, opened, nil
	case errors.Is(err, syscall.EADDRNOTAVAIL), errors.Is(err, syscall.EAFNOSUPPORT): // the host has no IPv6
		return []net.Listener{v4}, opened, nil
	}
	_ = v4.Close()
	return nil, "", err
}
