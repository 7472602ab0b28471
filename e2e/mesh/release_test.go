package mesh

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/testkit"
)

// Nodes of all releases and of today pull from each other, and the registry sends
// each blob once. All links are slow, the registry's too, so that nodes pass pieces on while they
// arrive. A node of the first release is killed in the middle of a pull, and today's program goes on
// with what is on its disk.
func TestNodesOfTheReleaseAndOfToday(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	released, laterReleases := harness.ReleasedMeshd(t), harness.Releases[1:]
	var traces atomic.Int64
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { traces.Add(1) }))
	defer collector.Close()
	m := harness.PrepareMesh(t)
	m.Env = []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL} // today's nodes tell those of the release to which trace a request belongs
	old, today := harness.NodeSpec{Zone: "east", Binary: released}, harness.NodeIn("east")
	specs := []harness.NodeSpec{old, today, old, today}
	firstLater := len(specs)
	for _, commit := range laterReleases {
		specs = append(specs, harness.NodeSpec{Zone: "east", Binary: harness.MeshdOf(t, commit)})
	}
	m.Start(t, specs...)
	for _, n := range m.Nodes {
		n.SetLimits(t, "--upload", "8MB")
	}
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{Rate: 8e6})
	ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
	defer cancel()
	total := int64(0)
	push := func(size int64) harness.Blob {
		total += size
		return m.Registry.PushBlob(t, "library/mixed", total, size)
	}
	pull := func(n *harness.Node, b harness.Blob) error {
		_, err := harness.Fetch(ctx, n.BlobURL(b), b.Hash)
		return err
	}

	b := push(16 * harness.MiB)
	var pulls []func() error
	for _, n := range m.Nodes {
		pulls = append(pulls, func() error { return pull(n, b) })
	}
	harness.Concurrently(t, pulls...)
	m.CheckCopies(t, total, harness.MaxCopies)

	type pair struct {
		name     string
		from, to *harness.Node
	}
	pairs := []pair{
		{"today's node from the first release's", m.Nodes[0], m.Nodes[1]},
		{"the first release's node from today's", m.Nodes[3], m.Nodes[2]},
	}
	for i, commit := range laterReleases {
		n := m.Nodes[firstLater+i]
		pairs = append(pairs, pair{"today's node from " + commit, n, m.Nodes[3]}, pair{commit + " from today's node", m.Nodes[1], n})
	}
	for _, row := range pairs {
		b := push(4 * harness.MiB)
		harness.Must(t, pull(row.from, b))
		sent, before := m.Registry.Proxy.Counts().BlobBytes, row.to.Status(t).BytesIn
		harness.Must(t, pull(row.to, b))
		if in := row.to.Status(t).BytesIn.Minus(before); in.Zone != 4*harness.MiB || m.Registry.Proxy.Counts().BlobBytes != sent {
			t.Errorf("%s: in %+v", row.name, in)
		}
	}

	b = push(16 * harness.MiB)
	harness.Must(t, pull(m.Nodes[1], b))
	sent, n := m.Registry.Proxy.Counts().BlobBytes, m.Nodes[2]
	before := n.Status(t).BytesIn.Network()
	go func() { _ = pull(n, b) }()
	n.WaitFor(t, "half of the blob", harness.ClientTimeout, func() error {
		if in := n.Status(t).BytesIn.Network() - before; in < 8*harness.MiB {
			return fmt.Errorf("%d bytes", in)
		}
		return nil
	})
	n.Kill()
	n.Binary = ""
	n.Start(t)
	m.WaitJoined(t)
	harness.Must(t, pull(n, b))
	if in := n.Status(t).BytesIn; in.Network() > 12*harness.MiB || in.Network() == 0 || m.Registry.Proxy.Counts().BlobBytes != sent {
		t.Errorf("after the upgrade: in %+v", in)
	}
	m.CheckCopies(t, total, harness.MaxCopies)
	testkit.Eventually(t, "traces", func() bool { return traces.Load() > 0 })
}
