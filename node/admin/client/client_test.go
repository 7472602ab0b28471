package client

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/node/admin"
)

const token = "0123456789abcdef"

var routes = []admin.Route{
	{Method: "GET", Path: "/v1/status", Handle: func(w http.ResponseWriter, _ *http.Request) error {
		return admin.WriteJSON(w, 200, "fine")
	}},
	{Method: "POST", Path: "/v1/job", Handle: func(w http.ResponseWriter, r *http.Request) error {
		var in map[string]int
		if err := admin.Decode(r, &in); err != nil {
			return err
		}
		return admin.WriteJSON(w, 202, in["n"]+1)
	}},
	{Method: "DELETE", Path: "/v1/job", Handle: func(http.ResponseWriter, *http.Request) error {
		return &admin.Error{Status: 429, Message: "later", RetryAfter: 3 * time.Second}
	}},
	{Method: "GET", Path: "/away", Handle: func(w http.ResponseWriter, r *http.Request) error {
		http.Redirect(w, r, "/v1/status", http.StatusFound)
		return nil
	}},
}

func file(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLoopback(t *testing.T) {
	s := serve(t, admin.Guard{Token: token, OpenRead: true})
	addr := strings.TrimPrefix(s.URL, "http://")
	c, err := New(Config{Addr: addr, OwnToken: file(t, "own", token+"\n")})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Get(t.Context(), "/v1/status"); err != nil || strings.TrimSpace(string(got)) != `"fine"` {
		t.Errorf("%q, %v", got, err)
	}
	var n int
	if err := c.Do(t.Context(), "POST", "/v1/job", map[string]int{"n": 1}, &n); err != nil || n != 2 {
		t.Errorf("%d, %v", n, err)
	}
	var refused *admin.Error
	err = c.Do(t.Context(), "DELETE", "/v1/job", nil, nil)
	if !errors.As(err, &refused) || refused.Status != 429 || refused.Message != "later" || refused.RetryAfter != 3*time.Second {
		t.Errorf("%v", err)
	}
	if _, err := c.Get(t.Context(), "/away"); !errors.As(err, &refused) || refused.Status != 302 {
		t.Errorf("a redirect: %v", err)
	}

	stranger, err := New(Config{Addr: addr, OwnToken: filepath.Join(t.TempDir(), "none")})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stranger.Get(t.Context(), "/v1/status"); err != nil {
		t.Errorf("reading without a token: %v", err)
	}
	if err := stranger.Do(t.Context(), "POST", "/v1/job", nil, nil); err == nil || !strings.Contains(err.Error(), "--data-dir") {
		t.Errorf("writing without a token: %v", err)
	}
}

func TestTLS(t *testing.T) {
	s := httptest.NewTLSServer(admin.New(admin.Guard{Token: token, AnyHost: true}, routes))
	defer s.Close()
	addr := strings.TrimPrefix(s.URL, "https://")
	ca := file(t, "ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	given := file(t, "token", token)
	for _, row := range []struct {
		name string
		c    Config
		err  string
	}{
		{"valid", Config{Addr: addr, TokenFile: given, CA: ca}, ""},
		{"by URL", Config{Addr: s.URL, TokenFile: given, CA: ca}, ""},
		{"unknown authority", Config{Addr: s.URL, TokenFile: given}, "certificate"},
		{"wrong token", Config{Addr: addr, TokenFile: file(t, "other", "x"), CA: ca}, "wrong token in"},
		{"no token", Config{Addr: addr, CA: ca}, "give --admin-token-file"},
	} {
		c, err := New(row.c)
		if err != nil {
			t.Fatalf("%s: %v", row.name, err)
		}
		_, err = c.Get(t.Context(), "/v1/status")
		if row.err == "" && err != nil || row.err != "" && (err == nil || !strings.Contains(err.Error(), row.err)) {
			t.Errorf("%s: %v", row.name, err)
		}
	}
}

func TestSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "admin.sock")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	s := admin.NewServer(admin.New(admin.Guard{OpenRead: true, OpenWrite: true, AnyHost: true}, routes))
	go s.Serve(l)   //nolint:errcheck // ends by Close
	defer s.Close() //nolint:errcheck
	c, err := New(Config{Addr: "unix:" + path})
	if err != nil {
		t.Fatal(err)
	}
	var n int
	if err := c.Do(t.Context(), "POST", "/v1/job", map[string]int{"n": 1}, &n); err != nil || n != 2 {
		t.Errorf("%d, %v", n, err)
	}
	gone, err := New(Config{Addr: "unix:" + path + "x"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := gone.Get(t.Context(), "/v1/status"); err == nil || !strings.Contains(err.Error(), "nothing listens there") {
		t.Errorf("%v", err)
	}
}

// A user who may not open the node's socket is told to run the command as the user that runs
// meshd.
func TestForbiddenSocketIsExplained(t *testing.T) {
	refused := &net.OpError{Op: "dial", Net: "unix", Err: os.NewSyscallError("connect", syscall.EACCES)}
	if err := explainConnError("unix:/a", fmt.Errorf("get: %w", refused)); !strings.Contains(err.Error(), "sudo") {
		t.Errorf("%v", err)
	}
}

func TestOnlyLoopbackNeedsNoAuthority(t *testing.T) {
	const invalid = addressKind(-1)
	for addr, kind := range map[string]addressKind{
		"127.0.0.1:1": loopback, "localhost:1": loopback, "[::1]:1": loopback,
		"10.0.0.1:1": certified, "host:1": certified, "https://127.0.0.1:1": certified,
		"": invalid, "host": invalid, "http://host:1": invalid, "host:1/x": invalid, "u@host:1": invalid,
		"https://host:1?x": invalid, "ho st:1": invalid,
	} {
		c, err := New(Config{Addr: addr})
		if (err != nil) != (kind == invalid) || err == nil && c.kind != kind {
			t.Errorf("%q: %+v, %v", addr, c, err)
		}
	}
}

func TestOnlyRootIsToldThePathOfTheToken(t *testing.T) {
	const path = "/home/ann/.local/share/meshd/admin.token"
	for _, err := range []error{nil, &os.PathError{Op: "open", Path: path, Err: syscall.ENOENT}} {
		if hint := ownTokenHint(path, err, false); !strings.HasPrefix(hint, useSudo) || strings.Contains(hint, path) {
			t.Errorf("a user is told: %s", hint)
		}
		if hint := ownTokenHint(path, err, true); strings.Contains(hint, "sudo") || !strings.Contains(hint, path) {
			t.Errorf("root is told: %s", hint)
		}
	}
}
