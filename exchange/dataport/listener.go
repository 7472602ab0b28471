package dataport

import (
	"net"
	"sync"
)

// Serve answers requests until Close is called or the listener fails. Its error is
// http.ErrServerClosed after Close.
func (p *Port) Serve() error {
	var called sync.WaitGroup
	defer called.Wait()
	defer p.called.Close()
	called.Go(func() { _ = p.server.Serve(&listener{p.called, p}) }) // ends only when it is closed
	return p.server.Serve(&listener{p.cfg.Transport, p})
}

// listener accepts connections for net/http. It waits while members hold all connections that are
// allowed.
type listener struct {
	net.Listener
	port *Port
}

func (l *listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	lowerPriority(accepted)
	c := l.port.limits.add(accepted)
	if c == nil {
		return nil, net.ErrClosed
	}
	c.port = l.port
	return c, nil
}

func (l *listener) Close() error {
	l.port.limits.close()
	return l.Listener.Close()
}
