package api

import (
	"reflect"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/seed/preheat"
)

// Clients that may only read learn that there is a preheat of a private image, and how far it is, but
// nothing of the image.
func TestPrivatePreheats(t *testing.T) {
	d := digest.FromString("manifest")
	public := preheat.Job{ID: 1, Image: "docker.io/library/a:1", Digest: d, State: preheat.Failed, Reason: "docker.io/library/a: away"}
	if got := hidePrivate(public); !reflect.DeepEqual(got, public) {
		t.Errorf("a public image: %+v", got)
	}
	for name, job := range map[string]preheat.Job{
		"private": {ID: 1, Image: "harbor.example/secret:1", Digest: d, Private: true, State: preheat.Failed, Reason: "harbor.example/secret: away", Bytes: 7, Layers: []preheat.Layer{{Digest: d}}},
		"unknown": {ID: 1, Image: "harbor.example/secret:1", State: preheat.Failed, Reason: "harbor.example/secret: denied", Bytes: 7},
	} {
		want := preheat.Job{ID: 1, Image: hiddenName, State: preheat.Failed, Private: job.Private, Bytes: 7}
		if got := hidePrivate(job); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
