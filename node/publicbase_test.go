package node

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin/origintest"
	"github.com/meshd-project/meshd/seed/preheat"
)

// sharedBase is a mesh whose first node has pulled a public blob. A private registry has it too.
type sharedBase struct {
	nodes   []*testNode
	private *origintest.Registry
	data    []byte
	digest  digest.Digest
}

const baseLogin = "Basic YW5uOnNlY3JldA=="

func newSharedBase(t *testing.T, nodes int) sharedBase {
	public, key := origintest.Start(t), newKey(t)
	path, data := pushRandom(t, public, 2<<20, 1)
	s := sharedBase{private: origintest.Start(t), data: data, digest: digest.FromBytes(data)}
	s.private.Put("secret/app/blobs/"+s.digest.String(), oci.TypeUnknown, data)
	s.private.RequireLogin("secret/", baseLogin)
	for i := range nodes {
		c := testConfig(t, key)
		c.Zone = "east"
		c.Origin.Registries = []Registry{{Host: "registry.test", URL: public.URL}, {Host: "private.test", URL: s.private.URL}}
		if i > 0 {
			c.P2P.Bootstrap = []string{s.nodes[0].peerAddr(t)}
		}
		s.nodes = append(s.nodes, launch(t, c, nil))
	}
	// A zone hears of one blob only three times a minute, so each try announces another one.
	for _, n := range s.nodes[1:] {
		var tried []digest.Digest
		eventually(t, "gossip", func() bool {
			next := digest.FromString(fmt.Sprint(n.mirrorURL("/"), len(tried)))
			s.nodes[0].mesh.gossip.Announce(next, true)
			tried = append(tried, next)
			return slices.ContainsFunc(tried, n.knowsHolderOf)
		})
	}
	if status, _ := get(t, s.nodes[0].mirrorURL(path)); status != http.StatusOK {
		t.Fatalf("public pull: %d", status)
	}
	for _, n := range s.nodes[1:] {
		eventually(t, "the announcement", func() bool { return n.knowsHolderOf(s.digest) })
	}
	return s
}

func (n *testNode) knowsHolderOf(d digest.Digest) bool {
	inZone, _ := n.mesh.gossip.HasWhole(d)
	return inZone
}

func (s sharedBase) pull(t *testing.T, n *testNode, repository string) (status int, body []byte) {
	t.Helper()
	url := n.mirrorURL("/v2/" + repository + "/blobs/" + s.digest.String() + "?ns=private.test")
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", baseLogin)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ = io.ReadAll(resp.Body)
	return resp.StatusCode, body
}

func TestPublicBaseOfAPrivateImageComesFromPeers(t *testing.T) {
	s := newSharedBase(t, 2)
	if status, body := s.pull(t, s.nodes[1], "secret/app"); status != http.StatusOK || !bytes.Equal(body, s.data) {
		t.Errorf("status %d, %d bytes", status, len(body))
	}
	if sent := s.private.Sent(origintest.Blobs).Bytes; sent >= int64(len(s.data)) {
		t.Errorf("the private registry has sent %d bytes", sent)
	}
	if status, _ := s.pull(t, s.nodes[1], "secret/other"); status != http.StatusNotFound {
		t.Errorf("from a repository without the blob: %d", status)
	}
}

func TestPreheatWithoutCredentialsFindsThePublicBase(t *testing.T) {
	s := newSharedBase(t, 2)
	n := s.nodes[1]
	want := preheat.Want{
		Ref: oci.Ref{Registry: "private.test", Repository: "secret/app"}, Digest: s.digest, Size: int64(len(s.data)), Private: true,
	}
	if err := n.blobs.content.PreheatBlobs(n.names.resolver, nil).Fetch(t.Context(), want, nil); err != nil {
		t.Error(err)
	}
}
