package node

import (
	"net/http"

	"github.com/meshd-project/meshd/exchange/tracing"
	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/ollama"
	"github.com/meshd-project/meshd/mirror/proxy"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/files"
)

// front is what clients talk to: the port, and the proxy on it. Until the node is complete, the port
// has clients served by the registries, the hub and the file servers themselves.
type front struct {
	port    *port
	conns   *sockets.ConnLimit // to the port
	proxy   *proxy.Proxy
	mirror  *mirror.Mirror // serves images until the node is complete
	gateway bool           // the operator has allowed some file servers
	configs serviceConfigs
}

// serviceConfigs has the settings that the services of the complete node share with those that
// stand in for them during the start.
type serviceConfigs struct {
	mirror mirror.Config
	files  files.Config
}

func openFront(p *process, id *identity, up *upstream, own ownPorts, c *closers) (*front, error) {
	cfg := &p.cfg
	forImages := mirrorConfig(cfg.Mirror, id.tokenKey())
	images := mirror.New(forImages, up.blobs, noManifests{}, mirror.Registries{Client: up.client, Blobs: up.blobs})
	c.add(images.Close)

	port, conns := &port{pulled: p.pulled, metrics: p.clients}, sockets.NewConnLimit(maxMirrorConns)
	proxy, err := newProxy(cfg, id.ca, port, conns, up.client, own)
	if err != nil {
		return nil, err
	}

	forFiles, err := filesConfig(p, id, up.proxies, own)
	if err != nil {
		return nil, err
	}
	plain := files.New(forFiles, nil)
	c.add(plain.Close)
	models := hub.New(hub.Config{URL: forFiles.Hub.URL, Transport: plain.HubTransport()}, nil)
	c.add(models.Close)

	f := &front{
		port: port, conns: conns, proxy: proxy, mirror: images, gateway: len(cfg.Files.Gateway) > 0,
		configs: serviceConfigs{mirror: forImages, files: forFiles},
	}
	f.use(models, gateway.New(gateway.Config{}, plain), images, nil)
	return f, nil
}

// use sets who answers clients from now on. traces may be nil.
func (f *front) use(models, files, images http.Handler, traces *tracing.Tracer) {
	f.port.use(f.clientKinds(models, files, images), traces)
}

// clientKinds lists all kinds of clients on the mirror's port. The first one that matches a request
// answers it.
func (f *front) clientKinds(models, files, images http.Handler) []clientKind {
	return []clientKind{
		{hub.Match, models},
		{func(r *http.Request) bool { return f.gateway && gateway.Match(r) }, files},
		{proxy.Match, f.proxy}, // it sends pulls to the port again
		{ollama.Match, ollama.Handler(images)},
		{func(*http.Request) bool { return true }, images},
	}
}

// serveModels answers on --models-addr, where there are models only.
func (f *front) serveModels(w http.ResponseWriter, r *http.Request) {
	if !hub.Match(r) {
		http.NotFound(w, r)
		return
	}
	f.port.ServeHTTP(w, r)
}

func mirrorConfig(c config.Mirror, tokenKey []byte) mirror.Config {
	grant := max(c.AccessTTL, 1) // 0 would mean the default of the package
	return mirror.Config{
		DefaultRegistry: c.DefaultRegistry, TokenKey: tokenKey,
		FirstByteTimeout: c.FirstByteTimeout, ManifestTimeout: c.ManifestTimeout,
		ManifestMax: maxManifest, Vouch: c.Vouch,
		GrantTTL: grant, RefusalTTL: max(c.RefusalTTL, 1),
		TagTTL: c.TagTTL, TagShare: c.TagShare, StaleTTL: max(c.Stale, grant), StalePrivateTTL: max(c.StalePrivate, grant),
	}
}
