//go:build linux

package release

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Clients pull while a mesh is upgraded as docs/upgrade.md says: seeds first, one node at a time.
// No pull through the other nodes fails. What is on disk stays in use, also by a node that goes back
// to the release.
func TestUpgradeNodeByNode(t *testing.T) {
	harness.SkipIfShort(t)
	for _, commit := range []string{harness.FirstRelease, harness.LastOfFormat1, harness.LastOfFormat2} {
		t.Run(commit, func(t *testing.T) { upgradeNodeByNode(t, harness.MeshdOf(t, commit)) })
	}
}

func upgradeNodeByNode(t *testing.T, released string) {
	m := harness.PrepareMesh(t)
	specs := slices.Clone(harness.TwoZones)
	for i := range specs {
		specs[i].Binary = released
	}
	m.Start(t, specs...)
	ctx, cancel := context.WithTimeout(t.Context(), 2*harness.ClientTimeout)
	defer cancel()
	seed := int64(0)
	push := func() harness.Blob {
		seed++
		return m.Registry.PushBlob(t, "library/app", seed, 8*harness.MiB)
	}
	pull := func(n *harness.Node, blobs ...harness.Blob) error {
		for _, b := range blobs {
			if _, err := harness.Fetch(ctx, n.BlobURL(b), b.Hash); err != nil {
				return err
			}
		}
		return nil
	}
	old := push()
	for _, n := range m.Nodes {
		harness.Must(t, pull(n, old))
	}

	replace := func(n *harness.Node, program string) {
		blobs := []harness.Blob{push(), push()}
		sent := m.Registry.Proxy.Counts().BlobBytes
		var clients sync.WaitGroup
		for _, other := range m.Nodes {
			if other != n {
				clients.Go(func() {
					if err := pull(other, blobs...); err != nil {
						t.Errorf("while %s is replaced: %v", n.Host, err)
					}
				})
			}
		}
		harness.Must(t, m.WaitSent(ctx, t, sent+harness.MiB))
		harness.Must(t, n.Terminate(t, time.Minute))
		n.Binary = program
		n.Start(t)
		clients.Wait()
		m.WaitJoined(t)

		harness.Must(t, pull(n, blobs...)) // a seed may still be fetching them for the others
		before := n.Status(t).BytesIn
		harness.Must(t, pull(n, old))
		if in := n.Status(t).BytesIn.Minus(before); in.Network() != 0 {
			t.Errorf("%s does not use what it had on disk: in %+v", n.Name, in)
		}
	}
	for _, i := range []int{0, 2, 1, 3} { // the seeds are 0 and 2
		replace(m.Nodes[i], "")
	}
	replace(m.Nodes[3], released)
}
