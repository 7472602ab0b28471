package node

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/backend"
	"github.com/meshd-project/meshd/seed/preheat"
)

// A registry may label its manifests wrongly. Other nodes refuse a manifest with such a type, so a
// preheat tells them the type that the manifest itself has.
func TestPreheatedManifestHasItsOwnType(t *testing.T) {
	reg := origintest.Start(t)
	img, err := random.Image(100, 1)
	if err != nil {
		t.Fatal(err)
	}
	reg.PushImage(t, "open/app", "v1", img)
	reg.Intercept(origintest.Manifests, origintest.EditHeader(func(h http.Header) { h.Set("Content-Type", "application/json; charset=utf-8") }))
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "good.test", URL: reg.URL}}
	n := launch(t, c, nil)
	o := backend.PreheatOrigin{Client: n.upstream.client, Resolver: n.names.resolver}
	d, err := o.Manifest(t.Context(), oci.Image{Ref: oci.Ref{Registry: "good.test", Repository: "open/app"}, Tag: "v1"}, "")
	if err != nil || d.MediaType != string(types.DockerManifestSchema2) {
		t.Errorf("%q, %v", d.MediaType, err)
	}
}

// A preheat that asks for a manifest, or for what a tag names, gets an error with its cause. That
// includes its own cancellation while the registry has not answered.
func TestPreheatLearnsWhyItGetsNoManifest(t *testing.T) {
	reg := origintest.Start(t)
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "good.test", URL: reg.URL}}
	n := launch(t, c, nil)
	o := backend.PreheatOrigin{Client: n.upstream.client, Resolver: n.names.resolver}
	calls := map[string]func(context.Context, oci.Ref) error{
		"manifest": func(ctx context.Context, r oci.Ref) error {
			_, err := o.Manifest(ctx, oci.Image{Ref: r, Digest: digest.FromString("manifest")}, "")
			return err
		},
		"digest": func(ctx context.Context, r oci.Ref) error {
			_, err := o.Digest(ctx, oci.Image{Ref: r, Tag: "v1"}, "", false)
			return err
		},
	}
	for name, row := range map[string]struct {
		status int // 0: the caller leaves before the registry answers
		want   []error
	}{
		"cancelled": {0, []error{context.Canceled}},
		"unknown":   {http.StatusNotFound, []error{preheat.ErrUnknown, oci.ErrNotFound}},
		"denied":    {http.StatusForbidden, []error{preheat.ErrDenied, oci.ErrDenied}},
	} {
		for kind, call := range calls {
			t.Run(name+" "+kind, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				reg.Intercept(origintest.Manifests, func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
					if row.status == 0 {
						cancel()
						<-t.Context().Done()
						return
					}
					w.WriteHeader(row.status)
				})
				err := call(ctx, oci.Ref{Registry: "good.test", Repository: name + "/" + kind})
				for _, want := range row.want {
					if !errors.Is(err, want) {
						t.Errorf("got %v, want %v", err, want)
					}
				}
			})
		}
	}
}
