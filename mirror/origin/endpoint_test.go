package origin

import (
	"testing"
)

func TestEndpoint(t *testing.T) {
	c, err := New(Config{Registries: []Registry{
		{Host: "Harbor.Test:8443", URL: "http://10.0.0.1:80/cache/"},
		{Host: "quay.io"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, tt := range []struct {
		registry, base string
		listed         bool
	}{
		{"harbor.test:8443", "http://10.0.0.1:80/cache/v2", true},
		{"HARBOR.test:8443", "http://10.0.0.1:80/cache/v2", true},
		{"harbor.test", "https://harbor.test/v2", false},
		{"quay.io", "https://quay.io/v2", true},
		{"docker.io", "https://registry-1.docker.io/v2", false},
		{"index.docker.io", "https://registry-1.docker.io/v2", false},
		{"ghcr.io", "https://ghcr.io/v2", false},
		{"no host", "", false},
	} {
		if got := c.Listed(tt.registry); got != tt.listed {
			t.Errorf("Listed(%q) = %v", tt.registry, got)
		}
		ep, err := c.endpoint(tt.registry)
		if err != nil {
			if tt.base != "" {
				t.Errorf("%s: %v", tt.registry, err)
			}
			continue
		}
		if got := ep.base.String(); got != tt.base {
			t.Errorf("%s is at %s, want %s", tt.registry, got, tt.base)
		}
	}
}

func TestEndpointAddressKinds(t *testing.T) {
	c, err := New(Config{Registries: []Registry{
		{Host: "named.test"},
		{Host: "local.test", URL: "http://169.254.1.1"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, tt := range []struct {
		registry   string
		ownKinds   addressKinds // kinds of addresses that the registry may have
		ownKind    addressKinds // kind of the address that it has
		otherKinds addressKinds
		name       string
	}{
		{"other.test", public | private, public, public, "not configured, public"},
		{"other.test", public | private, private, public | private, "not configured, private"},
		{"other.test", public | private, 0, public, "not configured, unknown"},
		{"named.test", public | private | loopback, public, public | private, "configured, public"},
		{"named.test", public | private | loopback, loopback, public | private | loopback, "configured, loopback"},
		{"local.test", public | private | loopback | linkLocal, linkLocal, public | private | linkLocal, "configured by number, link-local"},
	} {
		ep, err := c.endpoint(tt.registry)
		if err != nil {
			t.Fatal(err)
		}
		if got := ep.ownKinds(); got != tt.ownKinds {
			t.Errorf("%s: ownKinds %s, want %s", tt.name, got, tt.ownKinds)
		}
		if got := ep.otherKinds(tt.ownKind); got != tt.otherKinds {
			t.Errorf("%s: otherKinds %s, want %s", tt.name, got, tt.otherKinds)
		}
	}
}
