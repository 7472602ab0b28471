package zonesource

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestZoneFromKubernetes(t *testing.T) {
	const token = "s3cret"
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		labels := map[string]string{
			"/api/v1/nodes/labelled": `{"topology.kubernetes.io/zone": "eu-central-1a", "kubernetes.io/os": "linux"}`,
			"/api/v1/nodes/bare":     `{"kubernetes.io/os": "linux"}`,
		}[r.URL.Path]
		switch {
		case r.Header.Get("Authorization") != "Bearer "+token:
			http.Error(w, "no", http.StatusUnauthorized)
		case labels == "":
			http.Error(w, "no", http.StatusForbidden)
		default:
			fmt.Fprintf(w, `{"kind": "PartialObjectMetadata", "metadata": {"name": "n", "labels": %s}}`, labels)
		}
	}))
	defer api.Close()
	dir := t.TempDir()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	for name, data := range map[string]string{"token": token + "\n", "ca.crt": string(authority)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	addr := api.Listener.Addr().String()
	for _, row := range []struct {
		name string
		kubernetes
		want, err string
	}{
		{"labelled", kubernetes{dir, addr, "labelled"}, "eu-central-1a", ""},
		{"no label", kubernetes{dir, addr, "bare"}, "", "node bare has no label topology.kubernetes.io/zone"},
		{"no rights", kubernetes{dir, addr, "other"}, "", "403"},
		{"no name", kubernetes{dir, addr, ""}, "", "NODE_NAME"},
		{"outside of a pod", kubernetes{dir, ":", "labelled"}, "", "KUBERNETES_SERVICE_HOST"},
		{"no token", kubernetes{t.TempDir(), addr, "labelled"}, "", "token"},
	} {
		t.Run(row.name, func(t *testing.T) {
			got, err := row.zone(t.Context())
			if got != row.want || (err == nil) != (row.err == "") || err != nil && !strings.Contains(err.Error(), row.err) {
				t.Errorf("got %q, %v, want %q, %q", got, err, row.want, row.err)
			}
			if err != nil && strings.Contains(err.Error(), token) {
				t.Errorf("the error has the token: %v", err)
			}
		})
	}
}
