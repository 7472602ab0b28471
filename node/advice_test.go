package node

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/config"
)

const settingsFile = "/etc/settings.yaml"

// launchWithSettingsFile starts a node that has its settings from a file, and a registry.test at url.
func launchWithSettingsFile(t *testing.T, url string) *testNode {
	c := testConfig(t, newKey(t))
	c.Source.File = settingsFile
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: url}}
	return launch(t, c, nil)
}

func TestTextOfARegistryIsNotReworded(t *testing.T) {
	const text = "log in with npm --registry"
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusInternalServerError)
		fmt.Fprintf(w, `{"errors": [{"code": "UNKNOWN", "message": %q}]}`, text)
	}))
	defer registry.Close()
	n := launchWithSettingsFile(t, registry.URL)
	token, err := os.ReadFile(n.path(config.AdminTokenFile))
	if err != nil {
		t.Fatal(err)
	}
	req, _ := http.NewRequest(http.MethodPost, n.adminURL("/v1/pins"), strings.NewReader(`{"image": "registry.test/team/app"}`))
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); !strings.Contains(string(body), text) {
		t.Errorf("got %s", body)
	}
}

// A client of the mirror may be anybody on another machine.
func TestPullingClientDoesNotLearnTheSettingsFile(t *testing.T) {
	registry := httptest.NewServer(http.NotFoundHandler())
	registry.Close()
	n := launchWithSettingsFile(t, registry.URL)
	peer := testConfig(t, n.cfg.P2P.MeshKey)
	peer.P2P.Bootstrap = []string{n.peerAddr(t)}
	launch(t, peer, nil)
	eventually(t, "the nodes to connect", func() bool { return n.mesh.topology.Connected() == 1 })
	_, body := get(t, n.mirrorURL("/v2/team/app/manifests/v1?ns=registry.test"))
	if !strings.Contains(string(body), "vouch") || strings.Contains(string(body), settingsFile) {
		t.Errorf("got %s", body)
	}
}
