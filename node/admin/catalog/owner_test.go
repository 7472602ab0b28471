package catalog

import (
	"testing"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

func TestBlobsOf(t *testing.T) {
	s := newTestStore(t)
	base := s.blob("base")
	app, db := s.image(s.blob("config 1"), base, s.blob("app")), s.image(s.blob("config 2"), base)
	index := s.index(app)
	names := Names{Roots: []Root{{Name: "r.example/app:1", Manifest: name(index.Digest)}, {Name: "r.example/db:1", Manifest: name(db.Digest)}}}
	own, shared, err := BlobsOf(t.Context(), s, names, "r.example/app:1")
	if err != nil || len(own) != 4 || shared != 1 {
		t.Fatalf("%d blobs of its own, %d shared, %v, want 4 and 1: %+v", len(own), shared, err, own)
	}
	for i, want := range []v1.Descriptor{index, app} {
		if own[i].Digest != name(want.Digest) || !own[i].Manifest {
			t.Errorf("blob %d is %+v, want manifest %s", i, own[i], want.Digest)
		}
	}
	if own[2].Manifest || own[3].Manifest {
		t.Errorf("layers and configuration are %+v", own[2:])
	}
	if own, shared, err := BlobsOf(t.Context(), s, names, "r.example/other:1"); len(own)+shared > 0 || err != nil {
		t.Errorf("an unknown image has %d and %d blobs, %v", len(own), shared, err)
	}
}

func TestOwner(t *testing.T) {
	s := newTestStore(t)
	base := s.blob("base")
	app, db := s.image(s.blob("config 1"), missingBlob("app")), s.image(s.blob("config 2"), base)
	roots := []Root{{Name: "r.example/app:1", Manifest: name(s.index(app).Digest)}, {Name: "r.example/db:1", Manifest: name(db.Digest)}}
	for want, blob := range map[string]v1.Descriptor{
		"r.example/app:1": missingBlob("app"), "r.example/db:1": base, "": missingBlob("unknown"),
	} {
		if got := Owner(s, roots, name(blob.Digest)); got != want {
			t.Errorf("owner %q, want %q", got, want)
		}
	}
}
