package get

import (
	"bytes"
	"io"
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/internal/oci"
)

// maxManifest is how many bytes of a manifest go-containerregistry reads.
const maxManifest = 100 << 20

// entryLimit is a transport that refuses a manifest with too many entries, as a node does, before
// go-containerregistry parses it.
type entryLimit struct{ base http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (l entryLimit) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := l.base.RoundTrip(r)
	wantsManifest := strings.Contains(r.Header.Get("Accept"), "+json") // also after a redirect
	if err != nil || !wantsManifest || resp.StatusCode != http.StatusOK {
		return resp, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxManifest+1))
	if err != nil {
		return nil, err
	}
	if err := oci.CheckEntries(data); err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(data))
	return resp, nil
}
