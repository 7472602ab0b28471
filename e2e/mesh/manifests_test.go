package mesh

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Eight nodes in two zones with a seed each pull a multi-platform image at the same time. The registry
// sends its layer, the index and the platform's manifest once, not 8 times. With --tag-share the nodes
// use the response that a trusted node has got about the tag. On a very busy machine a node may give up
// waiting for another one and ask the registry itself, so the limits for manifests leave room for that.
func TestCrowdCostsOneCopy(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := harness.PrepareMesh(t, "--tag-share", "10m")
	// The limit of HEADs is for one trusted node. A second one would check each name too.
	m.FlagsOf = func(n *harness.Node) []string {
		if n == m.Nodes[0] {
			return []string{"--tag-peers", "none"}
		}
		return []string{"--tag-peers", m.Nodes[0].Peer(t).ID.String()}
	}
	var specs []harness.NodeSpec
	for i := range 8 {
		specs = append(specs, harness.NodeSpec{Zone: []string{"east", "west"}[i%2], Seed: i < 2})
	}
	m.Start(t, specs...)
	index, images := m.Registry.PushIndex(t, "library/multi", 90, 16*harness.MiB, "amd64", "arm64", "s390x")
	var pulls []func() error
	for _, n := range m.Nodes {
		pulls = append(pulls, func() error {
			ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
			defer cancel()
			url := "http://" + n.Mirror() + "/v2/library/multi/manifests/latest"
			if _, err := harness.Fetch(ctx, url, index); err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
			return harness.HTTPPull(ctx, n.Mirror(), images[1])
		})
	}
	harness.Concurrently(t, pulls...)
	c := m.Registry.Proxy.Counts()
	t.Logf("manifests: %d GETs, %d HEADs", c.Manifests, c.ManifestHeads)
	if c.Manifests < 2 || c.Manifests > 4 || c.ManifestHeads > 4 {
		t.Errorf("the registry got %d GETs and %d HEADs of manifests, want 2 and at most 4", c.Manifests, c.ManifestHeads)
	}
	if c.MissingBlobs > 0 {
		t.Errorf("the registry was asked %d times for a blob that it does not have", c.MissingBlobs)
	}
	m.CheckCopies(t, images[1].Size, harness.MaxCopies)
}

// While the registry is down, a node that has never pulled an image gets it from the others, by tag
// and by digest, also after a restart. It refuses private images.
func TestNewNodePullsWhileRegistryIsDown(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t)
	guarded := m.Registry.StartSecond(t, m.Net, harness.BasicAuthConfig(t))
	m.Flags = []string{"--registry", harness.GuardedHost + "=" + guarded.URL()}
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("west"))
	byTag := m.Registry.PushImage(t, "library/tagged", 91, 1*harness.MiB)
	byDigest := m.Registry.PushImage(t, "library/exact", 92, 1*harness.MiB)
	byDigest.Tag = byDigest.Digest.String()
	private := harness.WithGuardedHost(m.Registry.PushImage(t, "team/app", 93, 1000))
	login := &authn.Basic{Username: harness.User, Password: harness.Password}
	ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
	defer cancel()
	harness.Must(t, harness.HTTPPull(ctx, m.Nodes[1].Mirror(), byTag))
	harness.Must(t, harness.HTTPPull(ctx, m.Nodes[1].Mirror(), byDigest))
	harness.Must(t, harness.LibraryPull(m.Nodes[1].Mirror(), private, login))
	// The first node, which is the one in the others' --bootstrap, asks about the tag too.
	m.Nodes[0].WaitFor(t, "the trusted node to know the tag", time.Minute, func() error {
		if n := m.Registry.Proxy.Counts().ManifestHeads; n < 3 {
			return fmt.Errorf("%d HEADs", n)
		}
		return nil
	})
	m.Registry.Proxy.Kill()
	guarded.Proxy.Kill()
	n := m.Nodes[2]
	check := func() {
		t.Helper()
		harness.Must(t, harness.CranePull(t, n.Mirror(), byTag))
		harness.Must(t, harness.HTTPPull(ctx, n.Mirror(), byDigest))
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Mirror()+"/v2/"+private.Repo+"/manifests/latest", nil)
		harness.Must(t, err)
		req.SetBasicAuth(harness.User, harness.Password)
		resp, err := harness.HTTPClient.Do(req)
		harness.Must(t, err)
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusBadGateway || !strings.Contains(string(body), "private images need the registry") {
			t.Errorf("private image: %d %s %v", resp.StatusCode, body, err)
		}
	}
	check()
	n.Kill()
	n.Start(t)
	check()
}
