package node

import (
	"bytes"
	"compress/gzip"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"io/fs"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/admin/client"
	"github.com/meshd-project/meshd/node/config"
)

// selfSigned writes a self-signed certificate for 127.0.0.1 and its key to files.
func selfSigned(t *testing.T) (cert, key string) {
	t.Helper()
	priv, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, DNSNames: []string{"localhost"},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &priv.PublicKey, priv)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := x509.MarshalPKCS8PrivateKey(priv)
	if err != nil {
		t.Fatal(err)
	}
	cert, key = filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	for path, block := range map[string]*pem.Block{cert: {Type: "CERTIFICATE", Bytes: der}, key: {Type: "PRIVATE KEY", Bytes: raw}} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return cert, key
}

// The addresses for the admin API and preheats use a new certificate without a restart.
func TestServersUseRenewedCertificate(t *testing.T) {
	cert, key := selfSigned(t)
	conf, err := loadTLS("preheat", cert, key)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		text, err := os.ReadFile(cert)
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(text)
		if now, err := conf.GetCertificate(nil); err != nil || !bytes.Equal(now.Certificate[0], block.Bytes) {
			t.Errorf("not the certificate of the file, %v", err)
		}
		newCert, newKey := selfSigned(t)
		for from, to := range map[string]string{newCert: cert, newKey: key} {
			if err := os.Rename(from, to); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// fillIn replaces the variables in the path of a route, such as {digest}, by x.
func fillIn(path string) string {
	parts := strings.Split(path, "/")
	for i, p := range parts {
		if strings.HasPrefix(p, "{") {
			parts[i] = "x"
		}
	}
	return strings.Join(parts, "/")
}

// On an address that other hosts reach, the admin API speaks TLS only and needs the token for
// every path.
func TestAdminOpenToOtherHostsNeedsTokenForAllRoutes(t *testing.T) {
	cert, key := selfSigned(t)
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte("a-token-of-the-operator\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := testConfig(t, "")
	c.Admin = config.Admin{Addr: "0.0.0.0:0", TokenFile: tokenFile, Cert: cert, Key: key}
	n := launch(t, c, nil)
	_, port, err := net.SplitHostPort(n.listeners.admin.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	addr := net.JoinHostPort("127.0.0.1", port)

	pool := x509.NewCertPool()
	raw, err := os.ReadFile(cert)
	if err != nil || !pool.AppendCertsFromPEM(raw) {
		t.Fatal(err)
	}
	withoutToken := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}, DisableKeepAlives: true}}
	for _, r := range append(n.api.Routes(), admin.Route{Method: http.MethodGet, Path: "/v1/unlisted"}) {
		for _, auth := range []string{"", "Bearer ", "Bearer wrong", "Basic YTpi"} {
			req, err := http.NewRequestWithContext(t.Context(), r.Method, "https://"+addr+fillIn(r.Path), nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Authorization", auth)
			resp, err := withoutToken.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != http.StatusUnauthorized {
				t.Errorf("%s %s with %q: %s", r.Method, r.Path, auth, resp.Status)
			}
		}
	}
	if resp, err := http.Get("http://" + addr + "/healthz"); err == nil {
		resp.Body.Close()
		if resp.StatusCode == http.StatusOK {
			t.Error("it answers without TLS")
		}
	}
	withToken, err := client.New(client.Config{Addr: addr, TokenFile: tokenFile, CA: cert})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := withToken.Get(t.Context(), "/readyz"); err != nil {
		t.Errorf("with the token: %v", err)
	}
}

// On loopback only the routes that change something, and profiles, need the token.
func TestAdminOnLoopbackNeedsTokenForWriting(t *testing.T) {
	reg := origintest.Start(t)
	c := testConfig(t, "")
	c.Mirror.DefaultRegistry = "registry.test" // which /v1/doctor contacts
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	n := launch(t, c, nil)
	for _, r := range n.api.Routes() {
		req, err := http.NewRequestWithContext(t.Context(), r.Method, n.adminURL(fillIn(r.Path)), nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		want := r.Method != http.MethodGet || strings.HasPrefix(r.Path, "/debug/")
		if denied := resp.StatusCode == http.StatusUnauthorized; denied != want {
			t.Errorf("%s %s without the token: %s", r.Method, r.Path, resp.Status)
		}
	}
	info, err := os.Stat(n.path(config.AdminTokenFile))
	if err != nil || info.Mode() != 0o600 {
		t.Errorf("token: %v, %v", info, err)
	}
}

func TestAdminOnUnixSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "admin.sock")
	stale, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	stale.(*net.UnixListener).SetUnlinkOnClose(false)
	stale.Close() // leaves the file, as a crash does
	cfg := testConfig(t, "")
	cfg.Admin.Addr = "unix:" + path
	launch(t, cfg, nil)
	if info, err := os.Stat(path); err != nil || info.Mode() != fs.ModeSocket|0o600 {
		t.Errorf("%v, %v", info, err)
	}
	c, err := client.New(client.Config{Addr: "unix:" + path})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Get(t.Context(), "/v1/status"); err != nil {
		t.Error(err)
	}
	if _, err := sockets.Listen("admin-addr", "unix:"+path); err == nil || !strings.Contains(err.Error(), "taken by another") {
		t.Errorf("a second node: %v", err)
	}
}

func TestProfiles(t *testing.T) {
	n := launch(t, testConfig(t, ""), nil)
	c, err := client.New(client.Config{Addr: n.listeners.admin.Addr().String(), OwnToken: n.path(config.AdminTokenFile)})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"heap", "allocs", "goroutine"} {
		packed, err := c.Get(t.Context(), "/debug/pprof/"+name)
		if err != nil {
			t.Fatal(err)
		}
		r, err := gzip.NewReader(bytes.NewReader(packed))
		if err != nil {
			t.Fatal(err)
		}
		if p, err := io.ReadAll(r); err != nil || !bytes.Contains(p, []byte("meshd/node.")) {
			t.Errorf("the profile %s does not name functions of this package: %d bytes, %v", name, len(p), err)
		}
	}
	if _, err := c.Get(t.Context(), "/debug/pprof/cmdline"); err == nil || !strings.Contains(err.Error(), "no such profile") {
		t.Errorf("command line: %v", err)
	}
}

func TestPauseScrubber(t *testing.T) {
	cfg := testConfig(t, "")
	cfg.Admin.Addr = "unix:" + filepath.Join(t.TempDir(), "admin.sock")
	launch(t, cfg, nil)
	c, err := client.New(client.Config{Addr: cfg.Admin.Addr})
	if err != nil {
		t.Fatal(err)
	}
	for _, paused := range []bool{true, false} {
		var answer api.ScrubStatus
		if err := c.Do(t.Context(), "PUT", "/v1/scrub", map[string]bool{"paused": paused}, &answer); err != nil || answer.Paused != paused {
			t.Fatalf("%+v, %v", answer, err)
		}
		var status api.Status
		text, err := c.Get(t.Context(), "/v1/status")
		if err == nil {
			err = json.Unmarshal(text, &status)
		}
		if err != nil || status.Store.Scrub.Paused != paused {
			t.Errorf("status: %+v, %v", status.Store.Scrub, err)
		}
	}
	if err := c.Do(t.Context(), "PUT", "/v1/scrub", map[string]bool{}, nil); err == nil {
		t.Error("a body without paused is accepted")
	}
}

// The metrics address serves metrics and probes to everybody, and nothing else.
func TestMetricsAddrHasOnlyMetricsAndProbes(t *testing.T) {
	c := testConfig(t, "")
	c.Admin.MetricsAddr = "127.0.0.1:0"
	n := launch(t, c, nil)
	for _, r := range append(n.api.Routes(), admin.Route{Method: http.MethodGet, Path: "/"}) {
		req, err := http.NewRequestWithContext(t.Context(), r.Method, "http://"+n.listeners.metrics.Addr().String()+fillIn(r.Path), nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Host = "node-1.example"
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		public := r.Path == "/metrics" || r.Path == "/healthz" || r.Path == "/readyz"
		if ok := resp.StatusCode == http.StatusOK; ok != public {
			t.Errorf("%s %s: %s", r.Method, r.Path, resp.Status)
		}
	}
}
