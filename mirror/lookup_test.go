package mirror

import (
	"bytes"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
)

// A manifest that a client has just got costs the node's own parts no question to the registry.
func TestLookupUsesWhatClientsGot(t *testing.T) {
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("h.example", "app"), "v1", 100)
	wantStatus(t, w.do("GET", "/v2/h.example/app/manifests/v1"), 200)
	before, _ := w.origin.asked()
	mediaType, data, err := w.Manifest(t.Context(), oci.Ref{Registry: "h.example", Repository: "app"}, img.manifest, "")
	if err != nil || mediaType != v1.MediaTypeImageManifest || !bytes.Equal(data, img.data) {
		t.Errorf("%q, %q, %v", mediaType, data, err)
	}
	if after, _ := w.origin.asked(); after != before {
		t.Errorf("%d more questions to the registry", after-before)
	}
}

func TestLookupOfPrivateManifestNeedsLogin(t *testing.T) {
	const login = "Basic dXNlcjpwYXNzd29yZA=="
	w := newWorld(t, Config{})
	repo, ref := w.origin.repo("h.example", "app"), oci.Ref{Registry: "h.example", Repository: "app"}
	img := w.addImage(repo, "v1", 100)
	repo.login(login)
	if d, err := w.Digest(t.Context(), ref, "v1", login); err != nil || d != img.manifest {
		t.Errorf("tag with the login: %s, %v", d, err)
	}
	if _, _, err := w.Manifest(t.Context(), ref, img.manifest, login); err != nil {
		t.Errorf("manifest with the login: %v", err)
	}
	if _, err := w.Digest(t.Context(), ref, "v1", ""); !oci.IsRefusal(err) {
		t.Errorf("tag without the login: %v", err)
	}
	if _, _, err := w.Manifest(t.Context(), ref, img.manifest, ""); !oci.IsRefusal(err) {
		t.Errorf("manifest without the login: %v", err)
	}
}

func TestDigestNowIgnoresTagTTL(t *testing.T) {
	w := newWorld(t, Config{TagTTL: time.Hour})
	repo, ref := w.origin.repo("h.example", "app"), oci.Ref{Registry: "h.example", Repository: "app"}
	w.addImage(repo, "v1", 100)
	wantStatus(t, w.do("GET", "/v2/h.example/app/manifests/v1"), 200)
	pushed := w.addImage(repo, "v1", 200)
	if d, err := w.DigestNow(t.Context(), ref, "v1", ""); err != nil || d != pushed.manifest {
		t.Errorf("%s, %v", d, err)
	}
	if d, err := w.Digest(t.Context(), ref, "v1", ""); err != nil || d != pushed.manifest {
		t.Errorf("afterwards: %s, %v", d, err)
	}
}
