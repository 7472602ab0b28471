package backend

import (
	"errors"
	"strings"
	"testing"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// The exchange stores and shares whatever it gets, and does not repeat a refused request.
func TestExchangeGetsNoManifestWithTooManyEntries(t *testing.T) {
	registry := origintest.New()
	client, err := origin.New(origin.Config{Transport: registry})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for entries, want := range map[int]error{oci.MaxEntries: nil, oci.MaxEntries + 1: origin.ErrRefused} {
		data := `{"schemaVersion":2,"layers":[{}` + strings.Repeat(",{}", entries-1) + `]}`
		d := registry.PushManifest("h.example/team/app", "v1", v1.MediaTypeImageManifest, []byte(data))
		_, err := fetchManifest(t.Context(), client, oci.Ref{Registry: "h.example", Repository: "team/app"}, d, "")
		if !errors.Is(err, want) {
			t.Errorf("%d entries: got %v, want %v", entries, err, want)
		}
	}
}
