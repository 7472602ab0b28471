package origin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	stdlog "log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
)

// A registry and its clients get new certificates. The client reads its files again, as clients do
// that read them for each pull.
func TestRenewedCertificates(t *testing.T) {
	dir := t.TempDir()
	files := Registry{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, "client.cert"), Key: filepath.Join(dir, "client.key")}
	var now atomic.Pointer[authority]
	renew := func() {
		t.Helper()
		a := newAuthority()
		key, err := x509.MarshalPKCS8PrivateKey(a.leaf.PrivateKey)
		if err != nil {
			t.Fatal(err)
		}
		for path, text := range map[string][]byte{files.CA: a.pem, files.Cert: a.pem, files.Key: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})} {
			if err := os.WriteFile(path+".new", text, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(path+".new", path); err != nil {
				t.Fatal(err)
			}
		}
		now.Store(&a)
	}
	renew()
	srv := httptest.NewUnstartedServer(http.HandlerFunc(serveBlob))
	srv.Config.ErrorLog = stdlog.New(io.Discard, "", 0)
	srv.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		a := now.Load()
		return &tls.Config{Certificates: []tls.Certificate{a.leaf}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: a.pool}, nil
	}}
	srv.StartTLS()
	defer srv.Close()
	files.URL = srv.URL
	c, err := New(Config{Registries: named("reg.test", files)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, when := range []string{"at the start", "renewed", "renewed again"} {
		if size, err := c.HeadBlob(context.Background(), wholeBlob()); err != nil || size != int64(len(content)) {
			t.Errorf("%s: got %d, %v", when, size, err)
		}
		srv.CloseClientConnections()
		renew()
	}
}
