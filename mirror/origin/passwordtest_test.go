package origin

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestAcceptsLogin(t *testing.T) {
	for name, challenge := range map[string]string{"open": "", "basic": `Basic realm="r"`, "tokens": `Bearer realm="http://reg.test/token"`} {
		f := newMemNetwork(t)
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Authorization"); challenge == "" || got == basicAuth || got == "Bearer good" {
				fmt.Fprint(w, `{"token":"good"}`)
				return
			}
			w.Header().Set("Www-Authenticate", challenge)
			w.WriteHeader(http.StatusUnauthorized)
		})
		c := f.client(plain())
		for login, want := range map[string]bool{basicAuth: challenge != "", "Basic YTpi": false} {
			if got := c.AcceptsLogin(t.Context(), "reg.test", login); got != want {
				t.Errorf("%s, %s: got %t", name, login, got)
			}
		}
	}
}

// If a redirect counted as a login, a wrong header would never be paused.
func TestRedirectToASignInPageIsNoLogin(t *testing.T) {
	f := newMemNetwork(t)
	f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			http.Redirect(w, r, "/sign-in", http.StatusFound)
			return
		}
		w.Header().Set("Www-Authenticate", `Basic realm="r"`)
		w.WriteHeader(http.StatusUnauthorized)
	})
	if f.client(plain()).AcceptsLogin(t.Context(), "reg.test", basicAuth) {
		t.Error("the password counts as accepted")
	}
}

// A client may have the node's password. The node's last test says nothing about it any more once
// the account is repaired.
func TestRepairedPasswordIsAcceptedWhileTheNodePausesIt(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("seed:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		registry := &passwordCounter{tokens: true}
		c, _ := New(Config{Transport: registry, Registries: []Registry{{Host: "h.example", Credentials: file}}})
		defer c.Close()
		header, _ := c.Authorization(t.Context(), "h.example")
		list := Request{Ref: oci.Ref{Registry: "h.example", Repository: "a"}, Path: "tags/list", Authorization: header}
		if resp, err := c.Do(t.Context(), list); err == nil {
			resp.Body.Close()
		}
		if got := c.TestLogin(t.Context(), "h.example", header); got != LoginWrong {
			t.Fatalf("the node's own test says %q", got)
		}

		registry.accepts.Store(true)
		if !c.AcceptsLogin(WithUserAgent(t.Context(), "containerd"), "h.example", header) {
			t.Error("the client's password counts as wrong")
		}
	})
}
