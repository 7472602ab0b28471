package node

import (
	"bytes"
	"net/http"
	"strconv"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// An earlier release has pinned an image, and its tag is lost or has expired. The node asks the registry
// about the tag again, so that other nodes find the tag in a later outage.
func TestPinnedTagOutlivesStale(t *testing.T) {
	t.Parallel()
	img, err := random.Image(100, 1)
	if err != nil {
		t.Fatal(err)
	}
	manifest, _ := img.RawManifest()
	mediaType, _ := img.MediaType()
	d, ref := digest.FromBytes(manifest), oci.Ref{Registry: "good.test", Repository: "open/app"}
	reg := origintest.Start(t)
	reg.Intercept(origintest.Manifests, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", string(mediaType))
		w.Header().Set("Content-Length", strconv.Itoa(len(manifest)))
		w.Header().Set("Docker-Content-Digest", d.String())
	})
	key := newKey(t)
	c := testConfig(t, key)
	c.Origin.Registries = []origin.Registry{{Host: ref.Registry, URL: reg.URL}}
	holder := launch(t, c, nil)
	if err := holder.disk.store.Put(d, string(mediaType), manifest); err != nil {
		t.Fatal(err)
	}
	if err := holder.disk.store.Pin(store.Pin{Name: "good.test/open/app:v1", Blobs: []digest.Digest{d}}); err != nil {
		t.Fatal(err)
	}
	holder.stop()
	holder = launch(t, c, nil) // it looks at its pins when it starts
	eventually(t, "a renewed tag", func() bool { return len(holder.names.resolver.Witnessed()) == 1 })

	reg.Intercept(origintest.Manifests, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.WriteHeader(http.StatusNotImplemented) // an outage that is not tried again
	})
	other := testConfig(t, key)
	other.Origin.Registries, other.P2P.Bootstrap = c.Origin.Registries, []string{holder.peerAddr(t)}
	n := launch(t, other, nil)
	eventually(t, "the other node to serve the tag", func() bool {
		_, body := get(t, n.mirrorURL("/v2/open/app/manifests/v1?ns=good.test"))
		return bytes.Equal(body, manifest)
	})
}
