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
	doc, err := w.names.Lookup(t.Context(), oci.Image{Ref: oci.Ref{Registry: "h.example", Repository: "app"}, Digest: img.manifest}, "")
	if err != nil || doc.MediaType != v1.MediaTypeImageManifest || !bytes.Equal(doc.Data, img.data) {
		t.Errorf("%q, %q, %v", doc.MediaType, doc.Data, err)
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
	if d, err := w.names.Digest(t.Context(), oci.Image{Ref: ref, Tag: "v1"}, login, false); err != nil || d != img.manifest {
		t.Errorf("tag with the login: %s, %v", d, err)
	}
	if _, err := w.names.Lookup(t.Context(), oci.Image{Ref: ref, Digest: img.manifest}, login); err != nil {
		t.Errorf("manifest with the login: %v", err)
	}
	if _, err := w.names.Digest(t.Context(), oci.Image{Ref: ref, Tag: "v1"}, "", false); !oci.IsRefusal(err) {
		t.Errorf("tag without the login: %v", err)
	}
	if _, err := w.names.Lookup(t.Context(), oci.Image{Ref: ref, Digest: img.manifest}, ""); !oci.IsRefusal(err) {
		t.Errorf("manifest without the login: %v", err)
	}
}

func TestDigestNowIgnoresTagTTL(t *testing.T) {
	w := newWorld(t, Config{TagTTL: time.Hour})
	repo, ref := w.origin.repo("h.example", "app"), oci.Ref{Registry: "h.example", Repository: "app"}
	w.addImage(repo, "v1", 100)
	wantStatus(t, w.do("GET", "/v2/h.example/app/manifests/v1"), 200)
	pushed := w.addImage(repo, "v1", 200)
	if d, err := w.names.Digest(t.Context(), oci.Image{Ref: ref, Tag: "v1"}, "", true); err != nil || d != pushed.manifest {
		t.Errorf("%s, %v", d, err)
	}
	if d, err := w.names.Digest(t.Context(), oci.Image{Ref: ref, Tag: "v1"}, "", false); err != nil || d != pushed.manifest {
		t.Errorf("afterwards: %s, %v", d, err)
	}
}
