package node

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// twoRegistries is a mesh of two nodes, and two registries that can have the same layer.
type twoRegistries struct {
	nodes         []*testNode
	first, second *origintest.Registry
	data          []byte
	layer         digest.Digest
}

const secretLogin = "Basic YW5uOnNlY3JldA=="

// newTwoRegistries puts the layer into the repository secret/app of first.test, which needs a login.
func newTwoRegistries(t *testing.T) twoRegistries {
	s := twoRegistries{first: origintest.Start(t), second: origintest.Start(t), data: bytes.Repeat([]byte("layer"), 400_000)}
	s.layer = digest.FromBytes(s.data)
	s.first.Put("secret/app/blobs/"+s.layer.String(), oci.TypeUnknown, s.data)
	s.first.RequireLogin("secret/", secretLogin)
	key := newKey(t)
	for i := range 2 {
		c := testConfig(t, key)
		c.Origin.Registries = []origin.Registry{{Host: "first.test", URL: s.first.URL}, {Host: "second.test", URL: s.second.URL}}
		if i > 0 {
			c.P2P.Bootstrap = []string{s.nodes[0].peerAddr(t)}
		}
		s.nodes = append(s.nodes, launch(t, c, nil))
	}
	for _, n := range s.nodes {
		eventually(t, "the other node", func() bool { return n.mesh.topology.Connected() == 1 })
	}
	return s
}

// gets reports whether a client gets the layer from a repository.
func (s twoRegistries) gets(t *testing.T, n *testNode, registry, repository, login string) bool {
	t.Helper()
	url := n.mirrorURL("/v2/" + repository + "/blobs/" + s.layer.String() + "?ns=" + registry)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if login != "" {
		req.Header.Set("Authorization", login)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return bytes.Equal(body, s.data)
}

// pullManifest pushes a public manifest that lists the layer, and pulls it through a node.
func (s twoRegistries) pullManifest(t *testing.T, n *testNode, at *origintest.Registry, registry string) {
	t.Helper()
	layer := v1.Descriptor{MediaType: v1.MediaTypeImageLayer, Digest: s.layer, Size: int64(len(s.data))}
	m := v1.Manifest{MediaType: v1.MediaTypeImageManifest, Config: v1.DescriptorEmptyJSON, Layers: []v1.Descriptor{layer}}
	m.SchemaVersion = 2
	data, _ := json.Marshal(m)
	at.PushManifest("open/app", "v1", m.MediaType, data)
	if status, body := get(t, n.mirrorURL("/v2/open/app/manifests/v1?ns="+registry)); status != http.StatusOK {
		t.Fatalf("manifest: %d %s", status, body)
	}
}

func TestPublicManifestDoesNotOpenPrivateLayer(t *testing.T) {
	s := newTwoRegistries(t)
	if !s.gets(t, s.nodes[0], "first.test", "secret/app", secretLogin) {
		t.Fatal("the login does not get the layer")
	}
	for i, n := range s.nodes {
		s.pullManifest(t, n, s.first, "first.test")
		if s.gets(t, n, "first.test", "open/app", "") {
			t.Errorf("node %d gives the private layer to an anonymous client", i)
		}
	}
}

func TestRegistryDoesNotOpenTheLayerOfAnother(t *testing.T) {
	s := newTwoRegistries(t)
	s.first.PushBlob(s.data)
	if !s.gets(t, s.nodes[0], "first.test", "open/app", "") {
		t.Fatal("the public layer is not served")
	}
	for i, n := range s.nodes {
		s.pullManifest(t, n, s.second, "second.test")
		if s.gets(t, n, "second.test", "open/app", "") {
			t.Errorf("node %d serves a layer that only the other registry has", i)
		}
	}
}

func TestLayerIsReadOnceFromEachRegistry(t *testing.T) {
	type pull struct{ repository, login string }
	public, private := pull{"open/app", ""}, pull{"secret/app", secretLogin}
	for about, order := range map[string][]pull{"public first": {public, private}, "private first": {private, public}} {
		t.Run(about, func(t *testing.T) {
			s := newTwoRegistries(t)
			s.first.Put("open/app/blobs/"+s.layer.String(), oci.TypeUnknown, s.data)
			s.second.PushBlob(s.data)
			for i, p := range order {
				if !s.gets(t, s.nodes[i], "first.test", p.repository, p.login) || !s.gets(t, s.nodes[i], "second.test", "open/app", "") {
					t.Fatalf("pull %d has failed", i)
				}
			}
			for i, r := range []*origintest.Registry{s.first, s.second} {
				if sent := int(r.Sent(origintest.Blobs).Bytes); sent/len(s.data) != 1 {
					t.Errorf("registry %d has sent %d bytes for a layer of %d", i, sent, len(s.data))
				}
			}
		})
	}
}
