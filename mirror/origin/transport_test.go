package origin

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	stdlog "log"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// A certificate that the client does not trust is a permanent error. With the right CA file, or
// with Insecure, the client accepts it. This test uses real sockets.
func TestCertificates(t *testing.T) {
	srv := httptest.NewUnstartedServer(http.HandlerFunc(serveBlob))
	srv.TLS = &tls.Config{Certificates: []tls.Certificate{testCA().leaf}}
	srv.Config.ErrorLog = stdlog.New(io.Discard, "", 0)
	srv.StartTLS()
	defer srv.Close()
	_, port, _ := net.SplitHostPort(srv.Listener.Addr().String())
	for _, tt := range []struct {
		name     string
		registry Registry
		ok       bool
	}{
		{"unknown authority", Registry{URL: srv.URL}, false},
		{"CA file", Registry{URL: srv.URL, CA: caFile(t)}, true},
		{"CA file in DER", Registry{URL: srv.URL, CA: rewriteCA(t, func(text []byte) []byte {
			block, _ := pem.Decode(text)
			return block.Bytes
		})}, true},
		{"CA file with a byte-order mark", Registry{URL: srv.URL, CA: rewriteCA(t, func(text []byte) []byte {
			return append([]byte("\ufeff"), text...)
		})}, true},
		{"CA files joined without a line break", Registry{URL: srv.URL, CA: rewriteCA(t, func(text []byte) []byte {
			text = bytes.TrimSpace(text)
			return append(text[:len(text):len(text)], text...)
		})}, true},
		{"CA file, other name", Registry{URL: "https://localhost:" + port, CA: caFile(t)}, false},
		{"insecure", Registry{URL: srv.URL, Insecure: true}, true},
		{"http storage", Registry{URL: srv.URL, HTTPStorage: true}, false},
		{"http to a TLS port", Registry{URL: "http://127.0.0.1:" + port}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := New(Config{Registries: named("reg.test", tt.registry)})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			size, err := c.HeadBlob(context.Background(), wholeBlob())
			if tt.ok {
				if err != nil || size != int64(len(content)) {
					t.Errorf("got %d, %v", size, err)
				}
				return
			}
			var e *Error
			if !errors.As(err, &e) || e.Temporary {
				t.Errorf("got %#v", err)
			}
		})
	}
}

// rewriteCA writes the CA file, as changed by rewrite, to a new file and returns its path.
func rewriteCA(t *testing.T, rewrite func([]byte) []byte) string {
	t.Helper()
	text, err := os.ReadFile(caFile(t))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "ca")
	if err := os.WriteFile(path, rewrite(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A host name that does not resolve is a permanent error.
func TestUnknownHost(t *testing.T) {
	f := newMemNetwork(t)
	r := wholeBlob()
	r.Registry = "nowhere.test"
	_, err := f.client(Config{}).Blob(context.Background(), r)
	var e *Error
	if !errors.As(err, &e) || !errors.Is(err, ErrUnreachable) || e.Temporary {
		t.Errorf("got %#v", err)
	}
	if n := f.count("nowhere.test:443"); n != 1 {
		t.Errorf("dialled %d times", n)
	}
}

// Only the registry gets to see the client certificate, not a host that it redirects to.
func TestClientCertificate(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)},
		&x509.Certificate{}, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	certFile, keyFile := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	write := func(path, kind string, der []byte, mode os.FileMode) {
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), mode); err != nil {
			t.Fatal(err)
		}
	}
	write(certFile, "CERTIFICATE", der, 0o644)
	write(keyFile, "PRIVATE KEY", secret, 0o600)

	certificates := make(map[string]int)
	serve := func(h http.HandlerFunc) *httptest.Server {
		s := httptest.NewUnstartedServer(h)
		s.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
		s.StartTLS()
		t.Cleanup(s.Close)
		return s
	}
	storage := serve(func(w http.ResponseWriter, r *http.Request) { certificates["storage"] = len(r.TLS.PeerCertificates) })
	registry := serve(func(w http.ResponseWriter, r *http.Request) {
		certificates["registry"] = len(r.TLS.PeerCertificates)
		http.Redirect(w, r, storage.URL+"/x", http.StatusTemporaryRedirect)
	})
	r := Registry{URL: registry.URL, Insecure: true, Cert: certFile, Key: keyFile}
	c, err := New(Config{Registries: named("harbor.test", r)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	resp, err := c.Do(t.Context(), Request{Ref: oci.Ref{Registry: "harbor.test", Repository: "a"}, Path: "manifests/v1"})
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if certificates["registry"] != 1 || certificates["storage"] != 0 {
		t.Errorf("certificates shown: %v", certificates)
	}

	if err := os.Chmod(keyFile, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := New(Config{Registries: named("harbor.test", r)}); err == nil || !strings.Contains(err.Error(), "want 0600") {
		t.Errorf("a key that others can read: %v", err)
	}
	if _, err := New(Config{Registries: []Registry{{Host: "harbor.test", Cert: certFile}}}); err == nil || !strings.Contains(err.Error(), "go together") {
		t.Errorf("a certificate without key: %v", err)
	}
}

// If the first DNS server is dead, every program waits 5 s for each name. A client that has to reach
// a registry, its token server and its storage succeeds all the same.
func TestFirstNameserverDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		f.lookup = 5 * time.Second
		g := newTokenRegistry(f)
		f.serve("http://storage.test", "10.0.0.3", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) })
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Header.Get("Authorization") == "":
				g.registry(w, r)
			case strings.Contains(r.URL.Path, "/manifests/"):
				w.WriteHeader(http.StatusOK)
			default:
				http.Redirect(w, r, "http://storage.test/x", http.StatusTemporaryRedirect)
			}
		})
		c := f.client(plain())
		ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
		defer cancel()
		resp, err := c.Do(ctx, Request{Ref: testRef, Method: http.MethodHead, Path: "manifests/v1"})
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if err := pull(c, ""); err != nil {
			t.Error(err)
		}
	})
}

// Hundreds of layers and manifests that take long hold up no other request to their registry.
func TestSlowAnswersHoldUpNoOthers(t *testing.T) {
	const slow = 200
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "1000")
		if !strings.Contains(r.URL.Path, "/slow/") {
			_, _ = w.Write(content)
			return
		}
		_, _ = w.Write(content[:1])
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	defer srv.Close()
	c, err := New(Config{Registries: named("reg.test", Registry{URL: srv.URL})})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range slow + 1 {
		layer := wholeBlob()
		if i < slow {
			layer.Repository = "slow"
		}
		body, err := c.Blob(t.Context(), layer)
		if err != nil {
			t.Fatalf("layer %d: %v", i, err)
		}
		defer body.Close()
		resp, err := c.Do(t.Context(), Request{Ref: layer.Ref, Path: "manifests/v1"})
		if err != nil {
			t.Fatalf("manifest %d: %v", i, err)
		}
		defer resp.Body.Close()
	}
}
