package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/internal/share"
)

// established is the answer to a CONNECT that succeeds.
const established = "HTTP/1.1 200 Connection established\r\n\r\n"

// tunnel connects the client with the target and returns when both sides are done. If it returns
// an error, it has not answered the CONNECT yet.
func (p *Proxy) tunnel(w http.ResponseWriter, r *http.Request, d decision) error {
	leave, err := p.tunnels.enter(d.target)
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := context.WithTimeout(r.Context(), p.cfg.DialTimeout)
	defer cancel()
	server, err := p.connectTo(ctx, d)
	if err != nil {
		return fmt.Errorf("tunnel: %w", err)
	}
	defer server.Close()
	client, err := hijack(w)
	if err != nil {
		return err
	}
	defer client.Close()
	pipe := newPipe(client, server, p.cfg.IdleTimeout)
	defer p.tunnels.add(pipe)()
	p.cfg.ConnState(client, http.StateActive)
	defer p.cfg.ConnState(client, http.StateClosed)
	if _, err := io.WriteString(client, established); err == nil {
		pipe.run()
	}
	return nil
}

// bufferedConn is a hijacked connection. read begins with the bytes that the server had read already.
type bufferedConn struct {
	net.Conn
	read io.Reader
}

// hijack takes the connection over from the server and removes its deadlines.
func hijack(w http.ResponseWriter) (net.Conn, error) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, fmt.Errorf("CONNECT: %w", err)
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	if n := buffered.Reader.Buffered(); n > 0 {
		return &bufferedConn{conn, io.MultiReader(io.LimitReader(buffered.Reader, int64(n)), conn)}, nil
	}
	return conn, nil
}

// Read implements io.Reader.
func (c *bufferedConn) Read(b []byte) (int, error) { return c.read.Read(b) }

// CloseWrite closes the connection for writing, or altogether if it cannot do that.
func (c *bufferedConn) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}

// pipe copies bytes between two connections, in both directions. Each direction ends on its own.
type pipe struct {
	client, server net.Conn
	idle           atomic.Int64 // nanoseconds without a byte, after which the pipe ends
}

// newPipe returns a pipe that ends after the idle time without a byte.
func newPipe(client, server net.Conn, idle time.Duration) *pipe {
	p := &pipe{client: client, server: server}
	p.limitIdle(idle)
	return p
}

// limitIdle sets the idle time of the pipe, which begins anew.
func (p *pipe) limitIdle(idle time.Duration) {
	p.idle.Store(int64(idle))
	p.extend()
}

// extend moves the deadlines of both connections, because bytes may pass in one direction only.
func (p *pipe) extend() {
	deadline := time.Now().Add(time.Duration(p.idle.Load()))
	_ = p.client.SetDeadline(deadline)
	_ = p.server.SetDeadline(deadline)
}

// run copies until both directions have ended, one has failed, or nothing has passed for the idle
// time.
func (p *pipe) run() {
	var up sync.WaitGroup
	up.Go(func() { p.copy(p.server, p.client) })
	p.copy(p.client, p.server)
	up.Wait()
	p.close()
}

func (p *pipe) copy(to, from net.Conn) {
	_, err := io.Copy(to, progressReader{from, p})
	if err == nil {
		err = closeWrite(to)
	}
	if err != nil {
		p.close()
	}
}

// progressReader extends the deadlines of a pipe with each read.
type progressReader struct {
	io.Reader
	pipe *pipe
}

func (r progressReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.pipe.extend()
	return n, err
}

// close closes both connections, which ends run.
func (p *pipe) close() {
	_ = p.client.Close()
	_ = p.server.Close()
}

// tunnels counts the connections that CONNECT opened, intercepted ones included, and ends them
// when the proxy stops.
type tunnels struct {
	slots *share.Slots // by target

	mu       sync.Mutex // guards the fields below
	open     int
	pipes    map[*pipe]struct{} // of the connections that the inner server does not have
	draining bool
	last     time.Duration // idle time of pipes after limitIdle, else 0
	empty    chan struct{} // closed when draining and no connection is open
}

func newTunnels(perTarget int) *tunnels {
	return &tunnels{slots: share.New(2*perTarget, perTarget), pipes: map[*pipe]struct{}{}, empty: make(chan struct{})}
}

// takeSlot counts a tunnel or a request without TLS, or fails if there are too many.
func (t *tunnels) takeSlot(to target) (release func(), err error) {
	release, ok := t.slots.Try(to.String())
	if !ok {
		return nil, refusef(http.StatusServiceUnavailable, "too many connections are open to %s, or to all hosts together", to)
	}
	return release, nil
}

// enter counts a new connection, or fails if there are too many or the proxy is stopping. The
// caller calls leave when the connection ends; more calls do nothing.
func (t *tunnels) enter(to target) (leave func(), err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.draining {
		return nil, refusef(http.StatusServiceUnavailable, "the node is stopping")
	}
	release, err := t.takeSlot(to)
	if err != nil {
		return nil, err
	}
	t.open++
	return sync.OnceFunc(func() {
		release()
		t.mu.Lock()
		defer t.mu.Unlock()
		t.open--
		t.checkEmpty()
	}), nil
}

// add registers the pipe of a tunnel, so that it ends when the proxy stops. The returned function
// removes it again.
func (t *tunnels) add(p *pipe) func() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pipes[p] = struct{}{}
	if t.last > 0 {
		p.limitIdle(t.last)
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.pipes, p)
	}
}

// limitIdle limits the idle time of open and new pipes.
func (t *tunnels) limitIdle(last time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.last = last
	for p := range t.pipes {
		p.limitIdle(last)
	}
}

// drain refuses new connections and limits the idle time of the open pipes.
func (t *tunnels) drain(last time.Duration) {
	t.limitIdle(last)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.draining {
		return
	}
	t.draining = true
	t.checkEmpty()
}

// checkEmpty closes t.empty if the proxy is stopping and no connection is open. t.mu is held.
func (t *tunnels) checkEmpty() {
	if t.draining && t.open == 0 {
		close(t.empty)
	}
}

// wait returns when no connection is open. If ctx ends before, it closes the pipes.
func (t *tunnels) wait(ctx context.Context) {
	select {
	case <-t.empty:
		return
	case <-ctx.Done():
	}
	t.mu.Lock()
	for p := range t.pipes {
		p.close()
	}
	t.mu.Unlock()
	<-t.empty
}
