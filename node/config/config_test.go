package config

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin"
)

func TestDefaultIsValid(t *testing.T) {
	c := Default()
	if err := c.Validate(); err != nil {
		t.Error(err)
	}
}

// On a node of Kubernetes the kubelet would evict pods because of blobs.
func TestMoreIsLeftFreeOnKubernetes(t *testing.T) {
	if share := leaveFree(t.TempDir()); share != 0.2 {
		t.Errorf("with a kubelet: %v", share)
	}
	if share := leaveFree(filepath.Join(t.TempDir(), "none")); share != 0 {
		t.Errorf("without a kubelet: %v", share)
	}
}

func TestValidate(t *testing.T) {
	for _, row := range []struct {
		name string
		edit func(*Config)
		want string // in the error; "" = accepted
	}{
		{"default", func(*Config) {}, ""},
		{"no data dir", func(c *Config) { c.DataDir = "" }, "--data-dir"},
		{"host name with a space", func(c *Config) { c.HostName = "node 1" }, "--host-name"},
		{"zone in upper case", func(c *Config) { c.Zone = "DC1" }, "--zone"},
		{"zone too long", func(c *Config) { c.Zone = strings.Repeat("a", 64) }, "--zone"},
		{"reserved zone", func(c *Config) { c.Zone = "default" }, "reserved"},
		{"zone with dots and dashes", func(c *Config) { c.Zone = "eu-1.rack_2" }, ""},
		{"unknown zone source", func(c *Config) { c.ZoneFrom = "metadata" }, "--zone-from"},
		{"zone source without a path", func(c *Config) { c.ZoneFrom = "file:" }, "--zone-from"},
		{"zone source of a cloud", func(c *Config) { c.ZoneFrom = "gcp" }, ""},
		{"mirror without a port", func(c *Config) { c.Mirror.Addr = "127.0.0.1" }, "--mirror-addr"},
		{"port too high", func(c *Config) { c.Exchange.DataAddr = "0.0.0.0:70000" }, "--data-addr"},
		{"admin open to other hosts", func(c *Config) { c.Admin.Addr = "0.0.0.0:65002" }, "--admin-addr"},
		{"admin open to other hosts with a token, without TLS", func(c *Config) { c.Admin = Admin{Addr: "0.0.0.0:1", TokenFile: "t"} }, "--admin-cert"},
		{"admin open to other hosts with TLS, without a token", func(c *Config) { c.Admin = Admin{Addr: ":1", Cert: "c", Key: "k"} }, "--admin-token-file"},
		{"admin open to other hosts with both", func(c *Config) { c.Admin = Admin{Addr: "0.0.0.0:1", TokenFile: "t", Cert: "c", Key: "k"} }, ""},
		{"admin certificate without key", func(c *Config) { c.Admin.Cert = "c" }, "--admin-key"},
		{"admin on a socket", func(c *Config) { c.Admin.Addr = "unix:/run/meshd/admin.sock" }, ""},
		{"admin on a socket with a relative path", func(c *Config) { c.Admin.Addr = "unix:admin.sock" }, "absolute"},
		{"admin without a port", func(c *Config) { c.Admin.Addr = "127.0.0.1" }, "--admin-addr"},
		{"admin on another loopback address", func(c *Config) { c.Admin.Addr = "127.0.0.9:65002" }, ""},
		{"vouch for any registry", func(c *Config) { c.Mirror.Vouch = []string{"*/app"} }, "--vouch"},
		{"vouch for a tag", func(c *Config) { c.Mirror.Vouch = []string{"h.example/app:v1"} }, "--vouch"},
		{"default registry with a path", func(c *Config) { c.Mirror.DefaultRegistry = "a/b" }, "--default-registry"},
		{"no p2p address", func(c *Config) { c.P2P.Addrs = nil }, "--p2p-addr"},
		{"p2p address that is not a multiaddr", func(c *Config) { c.P2P.Addrs = []string{"localhost:1"} }, "--p2p-addr"},
		{"p2p over QUIC", func(c *Config) { c.P2P.Addrs = []string{"/ip4/0.0.0.0/udp/1/quic-v1"} }, "--p2p-addr"},
		{"p2p open to other hosts without a key", func(c *Config) { c.P2P.Addrs = []string{"/ip4/10.0.0.1/tcp/1"} }, "--mesh-key"},
		{"p2p as IP:PORT", func(c *Config) { c.P2P.Addrs = []string{"[::]:65003"} }, ""},
		{"p2p open to other hosts with a key", func(c *Config) {
			c.P2P.Addrs, c.P2P.MeshKey = []string{"/ip4/10.0.0.1/tcp/1"}, "key"
		}, ""},
		{"data port open to other hosts without a key", func(c *Config) { c.Exchange.DataAddr = "10.0.0.1:1" }, "--mesh-key"},
		{"invalid bootstrap", func(c *Config) { c.P2P.Bootstrap = []string{"mdns", "a.example b.example"} }, "--bootstrap"},
		{"registry with credentials", func(c *Config) {
			c.Origin.Registries = []origin.Registry{{Host: "a", URL: "https://u:secret@a"}}
		}, "--registry"},
		{"proxy with a misspelled scheme", func(c *Config) {
			c.Origin.Registries = []origin.Registry{{Host: "a", URL: "https://a", Proxy: "htp://u:secret@p"}}
		}, "--registry"},
		{"registry twice", func(c *Config) {
			c.Origin.Registries = []origin.Registry{{Host: "a", URL: "https://a"}, {Host: "a", URL: "https://b"}}
		}, "twice"},
		{"low mark above the cache size", func(c *Config) { c.Store.CacheLow = 51 << 30 }, "--cache-low"},
		{"low mark without a cache size", func(c *Config) { c.Store.CacheSize, c.Store.CacheLow = 0, 1 }, "--cache-low"},
		{"no cache size", func(c *Config) { c.Store.CacheSize = 0 }, ""},
		{"free target below the minimum", func(c *Config) { c.Store.MinFree, c.Store.FreeTarget = 1<<30, 1<<20 }, "--free-target"},
		{"relative content store", func(c *Config) { c.Store.ContainerdContent = "content" }, "--containerd-content"},
		{"bucket", func(c *Config) { c.Seed, c.Store.SeedStorage = true, "s3://bucket" }, ""},
		{"unknown place for private images", func(c *Config) { c.Seeds.Private = "no" }, "--seed-private"},
		{"tunnel in a file that all hosts share", func(c *Config) { c.Seeds.Tunnel = true }, ""},
		{"bucket without --seed", func(c *Config) { c.Store.SeedStorage = "s3://bucket" }, "--seed-storage"},
		{"bucket without a scheme", func(c *Config) { c.Seed, c.Store.SeedStorage = true, "bucket" }, "--seed-storage"},
		{"bucket with password", func(c *Config) { c.Seed, c.Store.SeedStorage = true, "s3://me:secret@bucket" }, "--seed-storage"},
		{"negative scrub", func(c *Config) { c.Store.ScrubRate = -1 }, "--scrub-rate"},
		{"negative limit", func(c *Config) { c.Exchange.UploadLimit = -1 }, "--upload-limit"},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := Default()
			row.edit(&c)
			err := c.Validate()
			if (err == nil) != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
			if err != nil && strings.Contains(err.Error(), "secret") {
				t.Errorf("the error contains the password: %v", err)
			}
		})
	}
}

func TestValidateReturnsAllMistakes(t *testing.T) {
	c := Default()
	c.Zone, c.DataDir, c.Mirror.Addr = "?", "", "x"
	err := c.Validate()
	for _, flag := range []string{"--zone", "--data-dir", "--mirror-addr"} {
		if err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("the error does not mention %s: %v", flag, err)
		}
	}
}
