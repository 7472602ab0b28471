package faults

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// While the registry is down, a node still serves images that were pulled before, even after a
// restart. Its answer for a tag has the age of the manifest and a warning. It cannot serve an
// image that it never had. With --stale 0s it serves none at all.
func TestPullsWhileRegistryIsDown(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.SeedIn("east"))
	n := m.Nodes[0]
	img := m.Registry.PushImage(t, "library/kept", 1, 2*harness.MiB, 100_000)
	other := m.Registry.PushImage(t, "library/other", 2, 1000)
	harness.Must(t, harness.CranePull(t, n.Mirror(), img))
	m.Registry.Proxy.Kill()
	check := func() {
		t.Helper()
		harness.Must(t, harness.CranePull(t, n.Mirror(), img))
		status, header, _, err := harness.RawGet(n.Mirror(), "/v2/library/kept/manifests/latest")
		harness.Must(t, err)
		if status != http.StatusOK || header.Get("Age") == "" || !strings.HasPrefix(header.Get("Warning"), "299 ") {
			t.Errorf("%d %v", status, header)
		}
		if err := harness.HTTPPull(context.Background(), n.Mirror(), other); err == nil {
			t.Error("pulled an image that the node never had")
		}
		if !strings.Contains(n.Output(), "using the last known manifest of the tag") {
			t.Error("the log does not mention the old manifest")
		}
	}
	check()
	harness.Must(t, n.Terminate(t, time.Minute))
	n.Start(t)
	check()
	n.Kill()
	m.Flags = []string{"--stale", "0s"}
	n.Start(t)
	if err := harness.HTTPPull(context.Background(), n.Mirror(), img); err == nil {
		t.Error("pulled with --stale 0s")
	}
}

// The registry sends a corrupt blob. Clients get an error rather than a complete answer, the node
// does not store the blob, and its log names the registry and the digest. When the registry sends
// the correct blob, the pull succeeds.
func TestCorruptBlobIsNotServed(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		size int64
	}{{"one piece", 64 << 10}, {"many pieces", 24 * harness.MiB}} {
		t.Run(row.name, func(t *testing.T) {
			m := harness.NewMesh(t, harness.SeedIn("east"))
			n := m.Nodes[0]
			b := m.Registry.PushBlob(t, "library/corrupt", 9, row.size)
			m.Registry.Proxy.SetBehaviour(harness.Behaviour{Corrupt: b.Hash.String()})
			url := n.BlobURL(b)
			for range 2 {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				got, err := harness.Fetch(ctx, url, b.Hash)
				cancel()
				switch {
				case err == nil:
					t.Fatal("the digest is right: the proxy did not corrupt the blob")
				case strings.Contains(err.Error(), "ended without an error"):
					t.Errorf("the client got a complete answer with a corrupt blob: %v", err)
				case errors.Is(err, context.DeadlineExceeded):
					t.Errorf("no answer within a minute: %v", err)
				default:
					t.Logf("after %d bytes: %v", got, err)
				}
			}
			if s := n.Status(t); s.Pulls.N > 0 {
				t.Logf("still pulling: %d", s.Pulls.N)
			}
			log := n.Output()
			if !strings.Contains(log, b.Hash.String()) || !strings.Contains(log, harness.RegistryHost) {
				t.Errorf("the log does not name %s and %s", harness.RegistryHost, b.Hash)
			}
			if path := n.BlobFile(b.Hash); n.Files(t)[path] == row.size && harness.CheckFile(path, b.Hash) != nil {
				t.Errorf("the corrupt blob is stored: %s", path)
			}
			m.Registry.Proxy.SetBehaviour(harness.Behaviour{})
			n.WaitFor(t, "a correct blob", 90*time.Second, func() error {
				_, err := harness.Fetch(context.Background(), url, b.Hash)
				return err
			})
		})
	}
}

// If the registry is down or never answers, clients get a 502 or 504 within 40 s.
func TestRegistryFailureIsReportedInTime(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.SeedIn("east"))
	n := m.Nodes[0]
	b := m.Registry.PushBlob(t, "library/one", 10, 1*harness.MiB)
	paths := []string{"/v2/library/one/manifests/latest", "/v2/library/one/blobs/" + b.Hash.String()}
	check := func(what string, limit time.Duration) {
		t.Helper()
		for _, path := range paths {
			start := time.Now()
			status, _, body, err := harness.RawGet(n.Mirror(), path)
			harness.Must(t, err)
			took := time.Since(start)
			t.Logf("%s: %s: %d after %v", what, path[:30], status, took.Round(time.Millisecond))
			if status != http.StatusBadGateway && status != http.StatusGatewayTimeout || took > limit {
				t.Errorf("%s: GET %s: %d after %v, want 502 or 504 within %v", what, path, status, took, limit)
			}
			if _, err := harness.OCICode(body); err != nil {
				t.Errorf("%s: no OCI body (%v): %.200q", what, err, body)
			}
		}
	}
	m.Registry.Proxy.SetBehaviour(harness.Behaviour{Hang: true})
	check("hanging", 40*time.Second) // dockerd gives up after 45 s or later
	m.Registry.Proxy.Kill()
	check("down", 40*time.Second)
}

// A node reads from a mirror of the registry while that works. When the mirror hangs, it reads
// from the first address of the registry, and when that is down too, from the second.
func TestRegistryFailsOver(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t)
	n, r := m.Net, m.Registry
	second := r.Proxy
	first := harness.StartProxy(t, n.Host(202)+":5000", "http://"+r.Addr)
	mirror := harness.StartProxy(t, n.Host(203)+":5000", "http://"+r.Addr)
	m.Origin = "http://" + first.Addr + ",url=http://" + second.Addr + ",mirror=http://" + mirror.Addr
	node := m.StartStandalone(t)

	pull := func(seed int64, from *harness.Proxy) {
		t.Helper()
		img := r.PushImage(t, fmt.Sprint("library/failover-", seed), seed, harness.MiB) // a new tag, for which no node has an old manifest
		before := from.Counts().BlobBytes
		harness.Must(t, harness.HTTPPull(t.Context(), node.Mirror(), img))
		if got := from.Counts().BlobBytes - before; got != img.Size {
			t.Errorf("%s sent %d bytes, the image has %d", from.Addr, got, img.Size)
		}
	}
	pull(1, mirror)

	// A mirror that ignores ranges still sends whole layers, but the registry sends a small range.
	mirror.SetBehaviour(harness.Behaviour{NoRange: true})
	pull(4, mirror)
	lazy := r.PushImage(t, "library/lazy", 5, 4*harness.MiB)
	layer := "/v2/library/lazy/blobs/" + lazy.Manifest.Layers[0].Digest.String()
	status, _, _, err := harness.RawGet(node.Mirror(), layer, "Range: bytes=3000000-3000099")
	harness.Must(t, err)
	if sent := first.Counts().BlobBytes; status != http.StatusPartialContent || sent == 0 || sent > harness.MiB {
		t.Errorf("a range got status %d, and the registry sent %d bytes; want one piece", status, sent)
	}

	mirror.SetBehaviour(harness.Behaviour{Hang: true})
	pull(2, first)
	first.Kill()
	pull(3, second)
}
