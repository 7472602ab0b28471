package node

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/node/config"
)

// Programs send the token in plain HTTP, or check the node first with the certificate in its data
// directory.
func TestAdminTakesBearerTokenWithAndWithoutTLS(t *testing.T) {
	n := launch(t, testConfig(t, ""), nil)
	token, err := os.ReadFile(n.path(config.AdminTokenFile))
	if err != nil {
		t.Fatal(err)
	}
	cert, err := os.ReadFile(n.path(config.AdminCertFile))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(cert)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	for _, scheme := range []string{"http", "https"} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.adminURL("/v1/access"), nil)
		if err != nil {
			t.Fatal(err)
		}
		req.URL.Scheme = scheme
		req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
		resp, err := transport.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !strings.Contains(string(body), `"change": true`) {
			t.Errorf("%s: %s, %v", scheme, body, err)
		}
	}
}
