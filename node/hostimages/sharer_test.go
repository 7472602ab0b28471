package hostimages

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

var app = oci.Ref{Registry: "r.example", Repository: "app"}

// host has one image of app: an index, a manifest and a layer.
type host struct {
	*Sharer
	index, manifest, layer digest.Digest
	answers                map[digest.Digest]error // of all registries
	asked                  int
	adopted                map[digest.Digest]bool // true if public
}

func newHost(t *testing.T) *host {
	t.Helper()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "blobs", "sha256"), 0o700); err != nil {
		t.Fatal(err)
	}
	write := func(text string) digest.Digest {
		d := digest.FromString(text)
		if err := os.WriteFile(filepath.Join(dir, "blobs", "sha256", d.Encoded()), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return d
	}
	write("of no image")
	h := &host{layer: write("layer"), answers: map[digest.Digest]error{}, adopted: map[digest.Digest]bool{}}
	h.manifest = write(fmt.Sprintf(`{"layers":[{"digest":%q},{"digest":"sha256:../x"}]}`, h.layer))
	h.index = write(fmt.Sprintf(`{"manifests":[{"digest":%q},{"digest":%q}]}`, h.manifest, digest.FromString("absent")))
	h.Sharer = New(Config{
		Dir: dir,
		Head: func(_ context.Context, _ oci.Ref, d digest.Digest, _ bool, _ string) error {
			h.asked++
			return h.answers[d]
		},
		Listed: func(registry string) bool { return registry == "listed.example" },
		Has:    func(name digest.Digest) bool { _, ok := h.adopted[name]; return ok },
		Adopt:  func(_ context.Context, name digest.Digest, public bool) error { h.adopted[name] = public; return nil },
		Busy:   func() bool { return false },
	})
	return h
}

func (h *host) look(ctx context.Context) {
	h.shareAll(ctx, h.content.blobs([]image{{ref: app, target: h.index}}))
}

func TestOnlyWhatTheRegistryGivesToAnybodyBecomesPublic(t *testing.T) {
	for name, row := range map[string]struct {
		index, layer  error
		public, asked int
	}{
		"public":                     {nil, nil, 3, 3},
		"login needed":               {oci.ErrUnauthorized, nil, 0, 1},
		"denied":                     {oci.ErrDenied, nil, 0, 1},
		"names a layer of elsewhere": {nil, oci.ErrNotFound, 2, 3},
	} {
		h := newHost(t)
		h.answers[h.index], h.answers[h.layer] = row.index, row.layer
		h.look(t.Context())
		h.look(t.Context())
		want := make(map[digest.Digest]bool)
		for i, d := range []digest.Digest{h.index, h.manifest, h.layer} {
			d, _ = store.Scoped(app.Registry, d)
			want[d] = i < row.public
		}
		if !maps.Equal(h.adopted, want) || h.asked != row.asked {
			t.Errorf("%s: %d questions, shared %v", name, h.asked, h.adopted)
		}
	}
}

func TestImageIsSharedWhenItsRegistryIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.answers[h.index] = origin.ErrUnreachable
		h.look(t.Context())
		if h.look(t.Context()); h.asked != 1 || len(h.adopted) != 0 {
			t.Errorf("during the outage: %d questions, shared %v", h.asked, h.adopted)
		}
		clear(h.answers)
		time.Sleep(lookEvery)
		if h.look(t.Context()); len(h.adopted) != 3 {
			t.Errorf("afterwards: shared %v", h.adopted)
		}
	})
}

func TestWhichRegistriesCountForLocalClients(t *testing.T) {
	for name, row := range map[string]struct {
		image  string
		answer error
		want   bool
	}{
		"the image's own":               {"r.example/app", nil, true},
		"the image's own without it":    {"r.example/app", oci.ErrNotFound, false},
		"the image's own, in an outage": {"r.example/app", origin.ErrUnreachable, false},
		"another repository":            {"r.example/open", nil, false},
		"another port":                  {"r.example:81/app", nil, false},
		"the client's own":              {"mine.example/app", nil, false},
		"a configured one":              {"listed.example/x", nil, true},
		"a configured one without it":   {"listed.example/x", oci.ErrNotFound, false},
	} {
		h := newHost(t)
		h.look(t.Context())
		h.answers[h.layer] = row.answer
		if ref, _ := repositoryOf(row.image); h.Allows(ref, h.layer, false, "") != row.want {
			t.Errorf("%s: allowed is not %v", name, row.want)
		}
	}
}
