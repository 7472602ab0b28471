package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// A registry that pauses sends nothing to anybody, so a second reader gains no time. The hosts wait
// with their seed, keep the layer, and count every byte that the registry sends.
func TestHostsWaitForARegistryThatPauses(t *testing.T) {
	t.Parallel()
	harness.Meshd(t) // the build must not use up the time in which the meshes have to form
	const size = 12 * harness.MiB
	var rows sync.WaitGroup // not t.Parallel: the rows mostly wait, so they need no processor each
	for _, row := range []struct {
		name, agent string
		flags       []string
		after       int64 // bytes
		pause       time.Duration
		copies      float64
	}{
		{"late first byte", "containerd/v2.1.4", nil, 0, 25 * time.Second, 1.25},
		{"wait-for-peers", "containerd/v2.1.4", []string{"--wait-for-peers"}, 0, 25 * time.Second, 1.05},
		{"CRI-O and a short pause", "cri-o/1.33.2", nil, size * 3 / 10, 8 * time.Second, 1.25},
	} {
		rows.Go(func() {
			t.Run(row.name, func(t *testing.T) {
				m := harness.PrepareMesh(t, row.flags...)
				host := harness.NodeIn("east")
				m.Start(t, harness.SeedIn("east"), host, host, host, host)
				img := m.Registry.PushImage(t, "library/paused", 1, size)
				m.Registry.Proxy.SetBehaviour(harness.Behaviour{Rate: 2e6, Pause: row.pause, PauseAfter: row.after})

				var pulls []func() error
				for _, n := range m.Nodes[1:] {
					pulls = append(pulls, func() error { return pullAs(t.Context(), row.agent, n, img) })
				}
				harness.Concurrently(t, pulls...)

				m.CheckCopies(t, img.Size, row.copies)
				for _, n := range m.Nodes[1:] {
					n.WaitUntilHas(t, img)
				}
				waitUntilCounted(t, m, img)
			})
		})
	}
	rows.Wait()
}

// userAgent is a transport that names a client. The mirror knows how long each client waits.
type userAgent string

func (a userAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("User-Agent", string(a))
	return harness.HTTPClient.Transport.RoundTrip(r)
}

// pullAs pulls an image through a node and checks its digests. It asks for the layers before the
// configuration, so that they meet the pause.
func pullAs(ctx context.Context, agent string, n *harness.Node, img *harness.Image) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	client := &http.Client{Transport: userAgent(agent)}
	base := "http://" + n.Mirror() + "/v2/" + img.Repo
	if _, err := testbed.Fetch(ctx, client, base+"/manifests/"+img.Tag, img.Digest, io.Discard); err != nil {
		return err
	}
	for _, b := range slices.Backward(img.Blobs()) {
		if _, err := testbed.Fetch(ctx, client, base+"/blobs/"+b.Digest.String(), b.Digest, io.Discard); err != nil {
			return err
		}
	}
	return nil
}

// originBytes returns the sum of a node's meshd_origin_bytes_total over all reasons.
func originBytes(t *testing.T, n *harness.Node) (sum float64) {
	t.Helper()
	resp, err := harness.HTTPClient.Get("http://" + n.Admin() + "/metrics")
	harness.Must(t, err)
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	harness.Must(t, err)
	for line := range strings.Lines(string(metrics)) {
		if name, value, _ := strings.Cut(line, "} "); strings.HasPrefix(name, "meshd_origin_bytes_total{") {
			bytes, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			harness.Must(t, err)
			sum += bytes
		}
	}
	return sum
}

// waitUntilCounted waits until the nodes' metrics explain all that the registry has sent. They count
// manifests too, which the proxy does not. They lack what was on the wire when a node closed a request.
func waitUntilCounted(t *testing.T, m *harness.Mesh, img *harness.Image) {
	t.Helper()
	manifest, err := json.Marshal(img.Manifest)
	harness.Must(t, err)
	m.Nodes[0].WaitFor(t, "metrics that match the registry", time.Minute, func() error {
		var counted float64
		for _, n := range m.Nodes {
			counted += originBytes(t, n)
		}
		c := m.Registry.Proxy.Counts()
		if more := int64(counted) - c.BlobBytes; more < -img.Size/20 || more > c.Manifests*int64(len(manifest)) {
			return fmt.Errorf("the registry sent %d bytes, meshd_origin_bytes_total is %.0f", c.BlobBytes, counted)
		}
		return nil
	})
}
