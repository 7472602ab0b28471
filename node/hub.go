package node

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"net/url"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/files"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/route"
	"github.com/meshd-project/meshd/node/config"
)

// hubRegistry returns what --registry says about the hub.
func hubRegistry(cfg *config.Config) origin.Registry {
	for _, r := range cfg.Origin.Registries {
		if strings.EqualFold(r.Host, oci.ModelHub) {
			return r
		}
	}
	return origin.Registry{}
}

// hubConfig returns how to reach the hub: as --registry huggingface.co=URL says, or else directly.
func hubConfig(r origin.Registry, proxies *route.Proxies, authorities func() *x509.CertPool) (*files.Hub, error) {
	h := &files.Hub{Proxies: proxies, RootCAs: authorities}
	fail := func(err error) (*files.Hub, error) { return nil, fmt.Errorf("--registry %s: %w", oci.ModelHub, err) }
	var err error
	if h.URL, err = url.Parse(strings.TrimRight(cmp.Or(r.URL, "https://"+oci.ModelHub), "/")); err != nil {
		return fail(err)
	}
	if r.CA != "" {
		trusted, err := origin.AuthoritiesFrom(r.CA)
		if err != nil {
			return fail(err)
		}
		h.RootCAs = trusted.Get
	}
	if r.Proxy != "" {
		if h.Proxies, err = proxies.Through(r.Proxy); err != nil {
			return fail(err)
		}
	}
	if len(r.URLs)+len(r.Mirrors) > 0 || r.Cert != "" || r.HTTPStorage || r.Insecure {
		log.Warnw("only the options ca, proxy and credentials of --registry apply to models", "registry", oci.ModelHub)
	}
	return h, nil
}

// hubAuthorization returns the header with the operator's own token for the hub, "" if there is none. It
// is for preheats and pins, never for clients.
func hubAuthorization(cfg *config.Config) (string, error) {
	path := hubRegistry(cfg).Credentials
	if path == "" {
		return "", nil
	}
	header, err := origin.ReadToken(path)
	if err != nil {
		return "", fmt.Errorf("credentials of %s: %w", oci.ModelHub, err)
	}
	return header, nil
}
