package faults

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/e2e/harness"
)

// patience is how long a pull may take when a peer fails. dockerd would wait longer.
const patience = 40 * time.Second

// In the middle of a blob, the peer that a node reads from dies, stalls or finds its blob corrupt.
// The node continues with another peer, so the client gets the blob in time and the registry sends
// nothing again. No peer counts as a liar.
func TestPullSurvivesFailingPeer(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	const size = 32 * harness.MiB
	for _, row := range []struct {
		name string
		fail func(t *testing.T, n *harness.Node, b harness.Blob)
	}{
		{"dies", func(t *testing.T, n *harness.Node, b harness.Blob) { n.Kill() }},
		{"stalls", func(t *testing.T, n *harness.Node, b harness.Blob) {
			harness.Must(t, n.Cmd.Process.Signal(syscall.SIGSTOP))
		}},
		{"finds its blob corrupt", func(t *testing.T, n *harness.Node, b harness.Blob) { corruptBlob(t, n, b, size/2) }},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := harness.NewMesh(t, harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("east"))
			b := m.Registry.PushBlob(t, "library/source", 1, size)
			path := "/v2/" + b.Repo + "/blobs/" + b.Hash.String()
			for _, n := range m.Nodes[:2] {
				_, err := harness.Fetch(t.Context(), "http://"+n.Mirror()+path, b.Hash)
				harness.Must(t, err)
			}
			here, source := m.Nodes[2], m.Nodes[0]
			here.Kill()
			m.Flags = []string{"--download-limit", "12MB/s"}
			here.Start(t)
			m.WaitJoined(t)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			pulled := make(chan error, 1)
			go func() {
				_, err := harness.Fetch(ctx, "http://"+here.Mirror()+path, b.Hash)
				pulled <- err
			}()
			harness.Must(t, waitReceived(ctx, t, here, size/4))
			row.fail(t, source, b)
			if taken := here.Status(t).BytesIn.Network(); taken > size*3/4 {
				t.Logf("the machine is slow: the node already had %d bytes when the peer failed", taken)
			}
			if err := <-pulled; err != nil {
				t.Error(err)
			}
			in := here.Status(t)
			t.Logf("in %+v, wasted %d, quarantined %v", in.BytesIn, in.DuplicateBytes, here.Quarantined(t))
			if got := here.PeersFoundLying(t); len(got) > 0 {
				t.Errorf("quarantined for wrong bytes: %v", got)
			}
			m.CheckCopies(t, size, 1)
		})
	}
}

// The only seed hangs in the middle of a blob. The hosts read the rest once, and do not wait until the
// connections to the seed are closed.
func TestHostsGoOnWithoutHangingSeed(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	const size = 32 * harness.MiB
	m := harness.NewMesh(t, harness.SeedIn("east"), harness.NodeIn("east"), harness.NodeIn("east"))
	seed, hosts := m.Nodes[0], m.Nodes[1:]
	b := m.Registry.PushBlob(t, "library/source", 1, size)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	// Not a low rate: a host would race the seed, and win if the registry became fast just then.
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{PauseAfter: size / 4, Pause: patience})
	var pulls errgroup.Group
	for _, n := range hosts {
		pulls.Go(func() error {
			_, err := harness.Fetch(ctx, n.BlobURL(b), b.Hash)
			return err
		})
	}
	harness.Must(t, waitReceived(ctx, t, hosts[0], size/8))
	harness.Must(t, seed.Cmd.Process.Signal(syscall.SIGSTOP))
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{})
	err := pulls.Wait()
	harness.Must(t, seed.Cmd.Process.Signal(syscall.SIGCONT))
	harness.Must(t, err)
	if read := hosts[0].Status(t).BytesIn.Origin + hosts[1].Status(t).BytesIn.Origin; read >= size {
		t.Errorf("the hosts have read %d bytes of a blob of %d from the registry", read, size)
	}
	if logs := hosts[0].Output() + hosts[1].Output(); !strings.Contains(logs, "peer does not answer") {
		t.Errorf("no host has noticed that the seed hangs:\n%s", logs)
	}
}

// waitReceived waits until the node has received a number of bytes from the registry and peers.
func waitReceived(ctx context.Context, t testing.TB, n *harness.Node, bytes int64) error {
	for n.Status(t).BytesIn.Network() < bytes {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s has not received %d bytes: %w", n.Name, bytes, ctx.Err())
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

// corruptBlob overwrites the end of a blob on the node's disk with zeros, from an offset on.
func corruptBlob(t testing.TB, n *harness.Node, b harness.Blob, from int64) {
	t.Helper()
	for path, size := range n.Files(t) {
		if size != int64(len(b.Data)) || !strings.Contains(path, b.Hash.Hex) {
			continue
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		harness.Must(t, err)
		defer f.Close()
		_, err = f.WriteAt(make([]byte, size-from), from)
		harness.Must(t, err)
		return
	}
	t.Fatalf("%s has no file with %s", n.Name, b.Hash)
}
