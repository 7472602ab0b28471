package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// system starts the processes through which the hosts of a turn pull.
type system func(*turn)

// meshOf runs a meshd binary on each host.
func meshOf(program string) system {
	return func(t *turn) { harness.Must(t.b, t.StartMesh(t.ctx, program, "--scrub-rate", "0")) }
}

// nginxOnSeed runs one caching proxy for all hosts.
func nginxOnSeed(t *turn) {
	seed := len(t.Hosts) - 1
	for _, host := range t.Hosts {
		host.Mirror = t.Hosts[seed].Data
	}
	t.startProxy(seed, "http://"+t.Registry.Addr, "")
}

// nginxOnEach runs a caching proxy on each host, which reads the seed's over TLS. Like a node it
// decrypts and stores, but it verifies nothing.
func nginxOnEach(t *turn) {
	seed := len(t.Hosts) - 1
	addr := t.Hosts[seed].Data
	_, cert, key := harness.NewCertificate(t.b, t.b.TempDir(), "127.0.0.1")
	t.startProxy(seed, "http://"+t.Registry.Addr, fmt.Sprintf("listen %s ssl; ssl_certificate %s; ssl_certificate_key %s;", addr, cert, key))
	for i := range seed {
		t.startProxy(i, "https://"+addr, "")
	}
}

// The key of the cache leaves out the query, which only containerd sends.
const proxyConfig = `daemon off; master_process off; user root; pid pid; error_log stderr;
events {}
http {
	access_log off; sendfile on;
	client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
	proxy_cache_path cache keys_zone=blobs:1m use_temp_path=off;
	proxy_cache_key $uri; proxy_cache_valid 1h; proxy_buffers 8 256k; proxy_buffer_size 256k;
	server {
		listen %[1]s; %[3]s
		location / { proxy_pass %[2]s; }
		location ~ /blobs/ { proxy_pass %[2]s; proxy_cache blobs; }
	}
}
`

// startProxy starts nginx as the mirror of host i, with more directives for its server.
func (t *turn) startProxy(i int, upstream, more string) {
	host := t.Hosts[i]
	config := filepath.Join(host.Dir, "nginx.conf")
	harness.Must(t.b, os.MkdirAll(host.Dir, 0o700))
	harness.Must(t.b, os.WriteFile(config, fmt.Appendf(nil, proxyConfig, host.Mirror, upstream, more), 0o600))
	harness.Must(t.b, t.Start(i, exec.Command("nginx", "-e", "stderr", "-p", host.Dir, "-c", config)))
	harness.Must(t.b, host.Wait(t.ctx, func(ctx context.Context) error {
		return testbed.GetJSON(ctx, host.HTTP, "http://"+host.Mirror+"/v2/", nil)
	}))
}
