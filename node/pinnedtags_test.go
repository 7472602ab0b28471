package node

import (
	"bytes"
	"net/http"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/seed/origin/origintest"
)

// A node has pinned an image a month ago, and nobody has pulled it since. The node asks the registry
// about the tag again, so that other nodes find the tag in a later outage.
func TestPinnedTagOutlivesStale(t *testing.T) {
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
	c.Origin.Registries = []Registry{{Host: ref.Registry, URL: reg.URL}}
	saved := []mirror.Tag{{Ref: ref, Name: "v1", Digest: d, At: time.Now().Add(-30 * 24 * time.Hour)}}
	if err := os.WriteFile(inDataDir(&c, TagsFile), tagsText(saved), 0o600); err != nil {
		t.Fatal(err)
	}
	holder := launch(t, c, nil)
	if err := holder.disk.store.Put(d, string(mediaType), manifest); err != nil {
		t.Fatal(err)
	}
	if err := holder.disk.store.Pin(store.Pin{Name: "good.test/open/app:v1", Blobs: []digest.Digest{d}}); err != nil {
		t.Fatal(err)
	}
	holder.stop()
	holder = launch(t, c, nil) // it looks at its pins when it starts
	eventually(t, "a renewed tag", func() bool { return len(holder.images.knownTags()) == 1 })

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
