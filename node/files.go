package node

import (
	"crypto/x509"
	"fmt"

	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/mirror/files"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/route"
)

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
		Own: own.refuse, Proxies: proxies, MeshKey: id.meshKeys.Newest, Hub: h,
	}, nil
}
