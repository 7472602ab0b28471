package seeds

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// waitUploaded waits until a seed has an image on disk and has written everything to the bucket.
// Both may happen only after the client got the image.
func waitUploaded(t testing.TB, n *harness.Node, img *harness.Image) {
	t.Helper()
	n.WaitFor(t, "an end of writing", 60*time.Second, func() error {
		if missing := n.MissingBlobs(t, img); len(missing) > 0 {
			return fmt.Errorf("it lacks %v", missing)
		}
		if s := n.Storage(t); s.Pending > 0 || s.Write.Problem != "" {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
}

// checkInBucket fails the test if the bucket lacks a blob of an image.
func checkInBucket(t testing.TB, g *harness.S3Server, img *harness.Image) {
	t.Helper()
	if err := bucketError(g, img); err != nil {
		t.Error(err)
	}
}

// bucketError returns an error that names each blob of an image that is missing or wrong in the
// bucket, or nil.
func bucketError(g *harness.S3Server, img *harness.Image) error {
	var errs []error
	for _, b := range img.Blobs() {
		data, err := os.ReadFile(filepath.Join(g.Dir, g.KeyOf(b.Digest)))
		sum := sha256.Sum256(data)
		if err != nil || hex.EncodeToString(sum[:]) != b.Digest.Hex {
			errs = append(errs, fmt.Errorf("%s in the bucket: %d bytes (%v)", b.Digest, len(data), err))
		}
	}
	return errors.Join(errs...)
}

// corruptBucket changes a byte in one blob of the bucket, truncates another, empties a third, and
// adds a file that is not from meshd.
func corruptBucket(t testing.TB, g *harness.S3Server, img *harness.Image) {
	t.Helper()
	at := func(i int) string { return filepath.Join(g.Dir, g.KeyOf(img.Blobs()[i].Digest)) }
	data, err := os.ReadFile(at(1))
	harness.Must(t, err)
	data[len(data)/2]++
	harness.Must(t, os.WriteFile(at(1), data, 0o600))
	harness.Must(t, os.Truncate(at(2), 1000))
	harness.Must(t, os.Truncate(at(0), 0))
	harness.Must(t, os.WriteFile(at(0)+".txt", []byte("not meshd's"), 0o600))
}

// Two seeds share a bucket in an S3 server. Each blob is written to it once, and the registry
// sends it once, even if the seeds lose their disks. Corrupt blobs in the bucket are replaced. If
// the server is down or refuses the login, pulls still work and the status says why nothing is
// written.
func TestSeedsShareBucket(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t)
	r, g := m.Registry, harness.StartS3Server(t, m.Net)
	m.Flags, m.Env = []string{"--seed-storage", g.URL()}, harness.S3Login(harness.S3Secret)
	m.Start(t, harness.SeedIn("one"), harness.SeedIn("one"))

	img := r.PushImage(t, "library/stored", 1, 20*harness.MiB, 3*harness.MiB)
	for _, node := range m.Nodes {
		harness.Must(t, harness.HTTPPull(t.Context(), node.Mirror(), img))
	}
	var written int64
	for _, node := range m.Nodes {
		waitUploaded(t, node, img)
		written += node.Storage(t).BlobsOut
	}
	checkInBucket(t, g, img)
	// The seeds may store the manifest as a blob too.
	if want := int64(len(img.Blobs())); written < want || written > want+1 {
		t.Errorf("%d blobs written, the image has %d and a manifest", written, want)
	}

	before := r.Proxy.Counts().BlobBytes
	for _, node := range m.Nodes {
		node.RestartEmpty(t)
	}
	m.WaitJoined(t)
	for _, node := range m.Nodes {
		harness.Must(t, harness.HTTPPull(t.Context(), node.Mirror(), img))
	}
	if got := r.Proxy.Counts().BlobBytes - before; got != 0 {
		t.Errorf("the registry sent %d bytes that the bucket has", got)
	}
	if in := m.Nodes[0].Storage(t).BytesIn + m.Nodes[1].Storage(t).BytesIn; in < img.Size {
		t.Errorf("%d bytes of %d came from the bucket", in, img.Size)
	}

	corruptBucket(t, g, img)
	for _, node := range m.Nodes {
		node.RestartEmpty(t)
	}
	m.WaitJoined(t)
	harness.Must(t, harness.HTTPPull(t.Context(), m.Nodes[0].Mirror(), img)) // checks every digest
	m.Nodes[0].WaitFor(t, "correct blobs in the bucket", 60*time.Second, func() error { return bucketError(g, img) })

	g.Kill()
	second := r.PushImage(t, "library/stored", 2, 5*harness.MiB)
	harness.Must(t, harness.HTTPPull(t.Context(), m.Nodes[0].Mirror(), second))
	m.Nodes[0].WaitFor(t, "a status with the problem", 60*time.Second, func() error {
		if s := m.Nodes[0].Storage(t); s.Write.Problem == "" || s.Pending == 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	g.Start(t)
	waitUploaded(t, m.Nodes[0], second)
	checkInBucket(t, g, second)

	m.Env = harness.S3Login("another")
	m.Nodes[0].RestartEmpty(t)
	third := r.PushImage(t, "library/stored", 3, 5*harness.MiB)
	harness.Must(t, harness.HTTPPull(t.Context(), m.Nodes[0].Mirror(), third))
	m.Nodes[0].WaitFor(t, "a status with the problem", 60*time.Second, func() error {
		if s := m.Nodes[0].Storage(t); s.Write.Problem != "forbidden" {
			return errors.New(s.Write.Problem)
		}
		return nil
	})
}
