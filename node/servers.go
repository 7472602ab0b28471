package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/internal/textfile"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/proxy"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/config"
)

// How many connections clients may have to each server. These limits are higher than those for the
// requests that are served at once.
const (
	maxMirrorConns = 4096
	maxAdminConns  = 256 // also for --preheat-addr and --metrics-addr
)

// servers runs the HTTP servers of a node. The servers for operators respond from the beginning.
// Clients wait in the listen queue until the node is complete, but no longer than patience.
type servers struct {
	listeners *listeners
	proxy     *proxy.Proxy

	mirror, admin *http.Server
	metrics       *http.Server // nil without --metrics-addr
	models        *http.Server // nil without --models-addr
	preheat       *http.Server // nil unless servePreheat was called

	mirrorConns, modelsConns, adminConns *sockets.ConnLimit
	// Each of these is closed when its server accepts no more connections. Those for clients are nil
	// until serveClients.
	mirrorStopped, privilegedStopped, modelsStopped, adminStopped chan struct{}

	running       *errgroup.Group // all that answer requests
	serving       context.Context // ends when one of them has failed, or all have ended
	clientsServed sync.Once
	restarts      atomic.Bool // finishAccepted has closed a listener
}

func openServers(p *process, l *listeners, f *front, ready *readiness, complete *late[*api.API], c *closers) (*servers, error) {
	token, err := api.LoadToken(p.cfg.Admin.TokenFile, inDataDir(&p.cfg, config.AdminTokenFile))
	if err != nil {
		return nil, err
	}
	adminListener, err := offerTokenTLS(&p.cfg, l.admin, token)
	if err != nil {
		return nil, err
	}
	adminServer, metricsServer, err := newAdminServers(p, token, ready, complete)
	if err != nil {
		return nil, err
	}
	s := &servers{
		listeners: l, proxy: f.proxy, mirror: mirror.NewServer(p.requests.Handler(f.port)), admin: adminServer, metrics: metricsServer,
		mirrorConns: f.conns, modelsConns: sockets.NewConnLimit(maxMirrorConns), adminConns: sockets.NewConnLimit(maxAdminConns),
	}
	s.running, s.serving = errgroup.WithContext(context.Background())
	f.conns.Apply(s.mirror)
	s.adminConns.Apply(s.admin)
	s.adminStopped = s.serve("admin", s.admin, adminListener)
	if s.metrics != nil {
		s.serve("metrics address", s.metrics, l.metrics)
	}
	if l.models != nil {
		s.models = mirror.NewServer(p.requests.Handler(http.HandlerFunc(f.serveModels)))
		s.modelsConns.Apply(s.models)
	}
	impatient := time.AfterFunc(patience, s.serveClients)
	c.add(func() error {
		impatient.Stop()
		return s.close()
	})
	return s, nil
}

// serve answers requests on l until the server is closed. It uses TLS if the server has a certificate. If the
// server fails, the node stops. The channel is closed when the server accepts no more connections.
func (s *servers) serve(name string, server *http.Server, l net.Listener) chan struct{} {
	if server.TLSConfig != nil {
		l = tls.NewListener(l, server.TLSConfig)
	}
	stopped := make(chan struct{})
	s.running.Go(func() error {
		defer close(stopped)
		err := server.Serve(l)
		isOnPurpose := errors.Is(err, http.ErrServerClosed) || s.listeners.leftToSuccessor.Load() || s.restarts.Load()
		if !isOnPurpose {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	})
	return stopped
}

// servePreheat begins to answer on --preheat-addr.
func (s *servers) servePreheat(server *http.Server) {
	s.preheat = server
	s.serve("preheat address", server, s.listeners.preheat)
}

// serveClients begins to serve clients, unless it has done so or the servers are closed. It tells systemd,
// which starts docker and containerd then.
func (s *servers) serveClients() {
	s.clientsServed.Do(func() {
		s.mirrorStopped = s.serve("mirror", s.mirror, s.listeners.mirror)
		if s.listeners.privileged != nil {
			s.privilegedStopped = s.serve("mirror", s.mirror, s.listeners.privileged)
		}
		s.running.Go(s.proxy.Serve)
		if s.models != nil {
			s.modelsStopped = s.serve("models address", s.models, s.listeners.models)
		}
		notifySystemd(systemdReady)
	})
}

// neverServeClients makes later calls of serveClients do nothing.
func (s *servers) neverServeClients() { s.clientsServed.Do(func() {}) }

// await returns the error of a server that has failed, and nil when close has ended all.
func (s *servers) await(context.Context) error {
	<-s.serving.Done()
	if err := context.Cause(s.serving); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// drain waits until the servers for clients have answered their requests. When ctx ends, it closes
// the connections.
func (s *servers) drain(ctx context.Context) error {
	var others errgroup.Group
	others.Go(func() error { return s.proxy.Shutdown(ctx) })
	if s.models != nil {
		others.Go(func() error { return shutdown(ctx, s.models) })
	}
	return errors.Join(shutdown(ctx, s.mirror), others.Wait())
}

// finishClients is finishAccepted for the servers for clients.
func (s *servers) finishClients(ctx context.Context) {
	s.neverServeClients()
	var all sync.WaitGroup
	if s.mirrorStopped != nil {
		all.Go(func() { s.finishAccepted(ctx, s.mirror, s.listeners.mirror, s.mirrorStopped, s.mirrorConns) })
	}
	if s.privilegedStopped != nil {
		all.Go(func() { s.finishAccepted(ctx, s.mirror, s.listeners.privileged, s.privilegedStopped, s.mirrorConns) })
	}
	if s.modelsStopped != nil {
		all.Go(func() { s.finishAccepted(ctx, s.models, s.listeners.models, s.modelsStopped, s.modelsConns) })
	}
	all.Wait()
}

// finishAdmin is finishAccepted for the admin API.
func (s *servers) finishAdmin(ctx context.Context) {
	s.finishAccepted(ctx, s.admin, s.listeners.admin, s.adminStopped, s.adminConns)
}

// finishAccepted answers a server's last requests before a restart, until ctx ends. New connections wait
// in the listen queue. Shutdown would drop a connection whose request it has not read yet.
func (s *servers) finishAccepted(ctx context.Context, server *http.Server, l net.Listener, stopped <-chan struct{}, conns *sockets.ConnLimit) {
	s.restarts.Store(true)
	_ = l.Close()
	<-stopped
	server.SetKeepAlivesEnabled(false)
	for conns.Len() > 0 && sleep.For(ctx, clientsPoll) {
	}
}

// shutdown waits until a server has answered its requests. When ctx ends, it closes the connections.
func shutdown(ctx context.Context, s *http.Server) error {
	if s.Shutdown(ctx) != nil {
		return s.Close()
	}
	return nil
}

// close closes all servers at once, and waits until they have ended.
func (s *servers) close() error {
	s.neverServeClients()
	now, cancel := context.WithCancel(context.Background())
	cancel()
	errs := []error{s.mirror.Close(), s.proxy.Shutdown(now), s.admin.Close()}
	for _, server := range []*http.Server{s.preheat, s.metrics, s.models} {
		if server != nil {
			errs = append(errs, server.Close())
		}
	}
	_ = s.running.Wait() // await returns the error
	return errors.Join(errs...)
}

// loadTLS returns the TLS configuration of a server with the certificate and key of the flags
// --NAME-cert and --NAME-key. It follows changes of the files. It returns nil if cert is "".
func loadTLS(name, cert, key string) (*tls.Config, error) {
	if cert == "" {
		return nil, nil
	}
	pair, err := renewed.New(func() (*tls.Certificate, error) { return readKeyPair(name, cert, key) }, cert, key)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.Get(), nil },
		MinVersion:     tls.VersionTLS12, NextProtos: []string{"http/1.1"},
	}, nil
}

// readKeyPair reads the certificate and key of the flags --NAME-cert and --NAME-key.
func readKeyPair(name, cert, key string) (*tls.Certificate, error) {
	certText, err := os.ReadFile(cert)
	if err != nil {
		return nil, fmt.Errorf("--%s-cert: %w", name, err)
	}
	keyText, err := fileperm.ReadSecret(key)
	if err != nil {
		return nil, fmt.Errorf("--%s-key: %w", name, err)
	}
	pair, err := textfile.KeyPair(certText, keyText)
	if err != nil {
		return nil, fmt.Errorf("--%s-cert %s, --%s-key %s: %w", name, cert, name, key, err)
	}
	return &pair, nil
}
