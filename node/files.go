package node

import (
	"crypto/x509"
	"fmt"

	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/node/files"
	"github.com/meshd-project/meshd/seed/origin"
	"github.com/meshd-project/meshd/seed/route"
)

// fileService distributes plain files and models.
type fileService struct {
	files   *files.Files
	gateway *gateway.Handler
	hub     *hub.Hub
}

// openFileService makes the service. It has no exchange until openBlobs gives it one, and no peers
// until openImageService does. Clients reach it only after that.
func openFileService(configs serviceConfigs, d *disk, m *mesh, search *meshSearch, saved []mirror.Tag, c *closers) *fileService {
	cfg := configs.files
	cfg.Members, cfg.Address, cfg.Settled, cfg.Has = m.connectedIDs, m.dataHost, search.wait, d.has
	f := files.New(cfg, m.host)
	c.add(f.Close)
	h := hub.New(hub.Config{URL: cfg.Hub.URL, Transport: f.HubTransport(), Documents: manifests{d.store}, Mirror: configs.mirror}, f)
	c.add(h.Close)
	h.Restore(saved)
	return &fileService{files: f, gateway: gateway.New(gateway.Config{}, f), hub: h}
}

// filesConfig returns how to reach file servers and the hub.
func filesConfig(p *process, id *identity, proxies *route.Proxies, own ownPorts) (_ files.Config, err error) {
	var authorities *renewed.Value[*x509.CertPool]
	if ca := p.cfg.Files.CA; ca != "" {
		if authorities, err = origin.AuthoritiesFrom(ca); err != nil {
			return files.Config{}, fmt.Errorf("--files-ca: %w", err)
		}
	}
	h, err := hubConfig(hubRegistry(&p.cfg), proxies, authorities.Get)
	if err != nil {
		return files.Config{}, err
	}
	return files.Config{
		RootCAs: authorities.Get, Allow: p.cfg.Files.Allow, Gateway: p.cfg.Files.Gateway, Control: origin.GuardClient,
		Own: own.refuse, Proxies: proxies, MeshKey: id.meshKeys.Newest, Limits: p.limits, Hub: h,
	}, nil
}
