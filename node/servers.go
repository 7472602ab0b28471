package node

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/internal/textfile"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/api"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/doctor"
	"github.com/meshd-project/meshd/node/fleet"
	"github.com/meshd-project/meshd/node/history"
	"github.com/meshd-project/meshd/node/page"
	"github.com/meshd-project/meshd/seed/harbor"
)

// How many connections clients may have to each server. These limits are higher than those for the
// requests that are served at once.
const (
	maxMirrorConns = 4096
	maxAdminConns  = 256 // also for --preheat-addr and --metrics-addr
)

// openServers makes the servers that clients may use before the node is complete.
func (n *node) openServers() error {
	n.port.use(n.clientKinds(n.directHub, n.directGateway, n.registryMirror), nil) // until the node is complete
	n.mirrorServer = mirror.NewServer(n.port)
	n.mirrorConns.Apply(n.mirrorServer)
	if err := n.openAdminServer(); err != nil {
		return err
	}
	if n.cfg.Mirror.ModelsAddr != "" {
		n.modelsServer = mirror.NewServer(http.HandlerFunc(n.serveModels))
		sockets.NewConnLimit(maxMirrorConns).Apply(n.modelsServer)
	}
	late := time.AfterFunc(patience, n.serveClients)
	n.onClose(func() error {
		late.Stop()
		return n.closeServers()
	})
	return nil
}

// serveModels answers on --models-addr, where there are models only.
func (n *node) serveModels(w http.ResponseWriter, r *http.Request) {
	if !hub.Match(r) {
		http.NotFound(w, r)
		return
	}
	n.port.ServeHTTP(w, r)
}

func (n *node) openAdminServer() error {
	token, err := api.LoadToken(n.cfg.Admin.TokenFile, n.path(AdminTokenFile))
	if err != nil {
		return err
	}
	n.api = &api.API{Node: &doctor.Node{Config: &n.cfg, Started: n.started, Ready: n.ready}, Clients: n.clients}
	n.adminServer = admin.NewServer(page.Before(admin.New(adminGuard(n.cfg.Admin, token), n.onceComplete(n.api.Routes()))))
	sockets.NewConnLimit(maxAdminConns).Apply(n.adminServer)
	if n.adminServer.TLSConfig, err = loadTLS("admin", n.cfg.Admin.Cert, n.cfg.Admin.Key); err != nil {
		return err
	}
	n.serve("admin", n.adminServer, n.adminListener)
	if n.cfg.Admin.MetricsAddr != "" {
		n.metricsServer = admin.NewServer(admin.New(admin.Guard{OpenRead: true, AnyHost: true}, n.onceComplete(n.api.MonitoringRoutes())))
		sockets.NewConnLimit(maxAdminConns).Apply(n.metricsServer)
		n.serve("metrics address", n.metricsServer, n.metricsListener)
	}
	return nil
}

// openAPI gives the admin API all parts of the node.
func (n *node) openAPI() error {
	*n.api = api.API{
		Node: n.doctor(), MeshKeys: n.meshKeys, Gossip: n.gossip, DHT: n.dht, History: n.history, Pulled: n.pulled, Limits: n.limits,
		Mirror: n.mirror, Clients: n.clients, Files: n.files, Hub: n.hub, Gateway: n.gateway, Preheat: n.preheat, Keeper: n.keeper, Notifier: n.notifier,
		Evidence: n.evidence,
		Watch:    &fleet.Watch{Host: n.host, Zone: n.zone.Name, Seed: n.cfg.Seed, Hosts: n.topology.Hosts, Admits: n.gate.Admits, Memory: n.bootstrap},
	}
	stop := fleet.Serve(n.host, n.api.FleetAnswer)
	n.onClose(func() error { stop(); return nil })
	return nil
}

func (n *node) doctor() *doctor.Node {
	return &doctor.Node{
		Config: &n.cfg, Started: n.started, Ready: n.ready, Zone: n.zone, NextZone: n.newZone, Twin: n.twins.found,
		FailedPulls: func() string { return n.pulled.Trouble(time.Now()) },
		Bypassed:    n.mirror.Bypassed,
		HeldBy: func() string {
			l := n.limits
			return n.history.Held(history.Limits{Download: l.Download.Rate(), Upload: l.Upload.Rate(), Origin: l.Origin.Rate()}, time.Now())
		},
		LosesLargePackets: n.identifier.LosesLargePackets,
		MirrorAddr:        n.mirrorListener.Addr().String(), DataAddr: n.dataListener.Addr().String(),
		Host: n.host, Gate: n.gate, Topology: n.topology, Bootstrap: n.bootstrap, Exchange: n.exchange, Origin: n.origin,
		Pulled: func() bool { return len(n.pulled.Since(time.Time{})) > 0 },
		Store:  n.store, Storage: n.storage, Reads: n.reads, Own: n.ownAddrs, Reach: n.reach, Strangers: n.meshKeys.Strangers,
	}
}

// adminGuard returns the rules for who may use the admin API. On loopback everybody may read, and
// on a Unix socket everybody may also write. If the operator gave a token, every request needs it.
func adminGuard(c config.Admin, token string) admin.Guard {
	_, socket := sockets.UnixPath(c.Addr)
	local := socket || config.IsLoopback(c.Addr)
	return admin.Guard{
		Token:     token,
		OpenRead:  local && c.TokenFile == "",
		OpenWrite: socket && c.TokenFile == "",
		AnyHost:   socket || !local,
	}
}

// openPreheatServer makes the server for Harbor and webhooks, if --preheat-addr is given.
func (n *node) openPreheatServer() error {
	c := n.cfg.Preheat
	if c.Addr == "" {
		return nil
	}
	auth, err := loadPreheatAuth(c.Auth)
	if err != nil {
		return fmt.Errorf("--preheat-auth: %w", err)
	}
	n.preheatServer = admin.NewServer(harbor.New(harbor.Config{
		Auth: auth, Platforms: c.Platforms, DefaultRegistry: n.cfg.Mirror.DefaultRegistry, Registry: n.registryAt,
	}, n.preheat, n.notifier))
	sockets.NewConnLimit(maxAdminConns).Apply(n.preheatServer)
	n.preheatServer.TLSConfig, err = loadTLS("preheat", c.Cert, c.Key)
	return err
}

// loadPreheatAuth reads the credentials that the preheat address accepts. Without a file the
// address accepts everybody, which config.Validate allows on loopback only.
func loadPreheatAuth(path string) (harbor.Auth, error) {
	if path == "" {
		return harbor.ParseAuth([]byte("none"))
	}
	data, err := fileperm.ReadSecret(path)
	if err != nil {
		return harbor.Auth{}, err
	}
	auth, err := harbor.ParseAuth(data)
	if err != nil {
		return harbor.Auth{}, fmt.Errorf("%s: %w", path, err)
	}
	return auth, nil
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
