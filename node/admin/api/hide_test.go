package api

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/mirror/files"
	"github.com/meshd-project/meshd/node/admin/catalog"
	"github.com/meshd-project/meshd/seed/storage"
)

var publicDigest, secretDigest = digest.FromString("public"), digest.FromString("secret")

// checkShown checks which of the two digests are in the JSON of v.
func checkShown(t *testing.T, v any, wantSecret bool) {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	has := func(d digest.Digest) bool { return strings.Contains(string(text), d.Encoded()) }
	if !has(publicDigest) || has(secretDigest) != wantSecret {
		t.Errorf("want the secret digest: %t; got %s", wantSecret, text)
	}
}

func TestStatusWithoutTokenHasOnlyPublicDigests(t *testing.T) {
	var s Status
	registry := swarm.OriginRef{Registry: "registry.test", Repository: "team/app"}
	s.Pulls = []exchange.Pull{
		{Digest: publicDigest, Origin: registry},
		{Digest: secretDigest, Origin: registry, Private: true},
		{Digest: secretDigest, Origin: swarm.OriginRef{Registry: files.Registry, Repository: "node"}},
		{Digest: secretDigest},
	}
	failure := "write " + secretDigest.Encoded() + ": denied"
	s.NotKept = &exchange.Shortage{Why: failure}
	s.Storage = &storage.State{Read: storage.Health{Detail: failure}, Write: storage.Health{Detail: failure}}
	checkShown(t, hideStatus(s), false)

	// Concurrent requests share a status, and one of them may have the token.
	if s.Pulls[1].Digest != secretDigest || s.NotKept.Why != failure || s.Storage.Read.Detail != failure {
		t.Errorf("the original has changed: %+v", s)
	}
}

func TestCatalogWithoutTokenHasOnlyPublicDigests(t *testing.T) {
	secret := secretDigest.String()
	c := &catalog.Catalog{
		Images: []catalog.Image{{Image: "nginx"}, {Image: secret, Digest: secret, Private: true}},
		Files:  []catalog.File{{Name: secretDigest}},
		Blobs: []catalog.Blob{
			{Digest: publicDigest, Of: "nginx"},
			{Digest: secretDigest, Name: secretDigest, Of: "nginx", Private: true},
			{Digest: secretDigest, Name: secretDigest, Of: secret},
			{Digest: secretDigest, Name: secretDigest, Kind: catalog.KindFile},
		},
	}
	checkShown(t, c, true)
	hideCatalog(c)
	checkShown(t, c, false)
}
