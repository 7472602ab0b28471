package cache

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
)

// smallDiskMesh starts a mesh whose last node has a disk of only disk bytes. flags are more flags
// for that node.
func smallDiskMesh(t testing.TB, disk int64, flags []string, specs ...harness.NodeSpec) (m *harness.Mesh, small *harness.Node) {
	t.Helper()
	m = harness.PrepareMesh(t)
	last := fmt.Sprint("node-", len(specs))
	m.FlagsOf = func(n *harness.Node) []string {
		if filepath.Base(n.Dir) == last {
			return append([]string{"--min-free", "1MiB"}, flags...)
		}
		return nil
	}
	harness.SmallDisk(t, filepath.Join(m.Dir, last), fmt.Sprintf("size=%d", disk))
	m.Start(t, specs...)
	return m, m.Nodes[len(m.Nodes)-1]
}

// checkFullDiskReported checks that a node's status, metrics and log say that its disk is full.
// The status also has to say that the node passed on at least streamed bytes without storing them.
// No incomplete blob may be stored as a complete one.
func checkFullDiskReported(t testing.TB, n *harness.Node, streamed int64) {
	t.Helper()
	s := n.Status(t)
	if s.NotKept == nil || !strings.Contains(s.NotKept.Why, "no space") || s.StreamedBytes < streamed {
		t.Errorf("status: not kept %+v, %d bytes streamed, want %d", s.NotKept, s.StreamedBytes, streamed)
	}
	if v := n.Metric(t, "meshd_not_kept"); v != 1 {
		t.Errorf("meshd_not_kept is %v", v)
	}
	if !strings.Contains(n.Output(), "the disk takes no more") {
		t.Error("the log does not report the full disk")
	}
	for name := range n.Files(t) {
		if strings.HasPrefix(name, filepath.Join(n.Dir, "blobs", "blobs")) {
			t.Errorf("%s is stored as a complete blob", name)
		}
	}
}

// One node of three has a disk that is smaller than a blob. It passes the blob on to its client
// without storing it. Whichever node pulls first, the registry sends one copy.
func TestBlobLargerThanDiskIsStreamed(t *testing.T) {
	t.Parallel()
	const size = 48 * harness.MiB
	for _, row := range []struct {
		name  string
		specs []harness.NodeSpec
		pull  func(m *harness.Mesh, small *harness.Node, b harness.Blob) []func() error
	}{
		{"all at once, no seed", []harness.NodeSpec{harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("east")}, func(m *harness.Mesh, small *harness.Node, b harness.Blob) (fs []func() error) {
			for _, n := range m.Nodes {
				fs = append(fs, func() error {
					if n == small { // if it came first, it would rightly read for itself
						ctx, cancel := context.WithTimeout(t.Context(), harness.ClientTimeout)
						defer cancel()
						if err := m.WaitSent(ctx, t, 1); err != nil {
							return err
						}
					}
					return n.PullBlob(b)
				})
			}
			return fs
		}},
		{"first and alone, a seed in another zone", []harness.NodeSpec{harness.SeedIn("west"), harness.NodeIn("east"), harness.NodeIn("east")}, func(m *harness.Mesh, small *harness.Node, b harness.Blob) []func() error {
			return []func() error{func() error {
				for _, n := range []*harness.Node{small, m.Nodes[1], small} {
					if err := n.PullBlob(b); err != nil {
						return err
					}
				}
				return nil
			}}
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			m, small := smallDiskMesh(t, 16*harness.MiB, nil, row.specs...)
			b := m.Registry.PushBlob(t, "library/large", 61, size)
			harness.Concurrently(t, row.pull(m, small, b)...)
			m.CheckCopies(t, size, 1.0005) // the proxy counts content, not headers
			checkFullDiskReported(t, small, size)
			in := small.Status(t)
			if in.BytesIn.Origin > 0 && row.specs[0].Seed {
				t.Errorf("the node with the small disk read %d bytes from the registry", in.BytesIn.Origin)
			}
			t.Logf("the small disk: in %+v, duplicate %d, streamed %d", in.BytesIn, in.DuplicateBytes, in.StreamedBytes)
		})
	}
}

// A node starts for the first time on a disk that has no room for a single file. It passes on what
// its clients pull and, once there is room, keeps it.
func TestNodeStartsOnFullDisk(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t)
	m.Flags = []string{"--min-free", "1MiB"}
	dir := filepath.Join(m.Dir, "node-2")
	harness.SmallDisk(t, dir, "size=1m,nr_inodes=2") // for the directory itself and the filler
	filler := filepath.Join(dir, "filler")
	fill(t, filler)
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"))
	small := m.Nodes[1]
	first, second := m.Registry.PushBlob(t, "library/first", 64, 3*harness.MiB), m.Registry.PushBlob(t, "library/second", 65, 3*harness.MiB)
	harness.Must(t, small.PullBlob(first))
	if s := small.Status(t); s.NotKept == nil || s.StreamedBytes != int64(len(first.Data)) {
		t.Errorf("without room: %d bytes streamed, not kept: %+v", s.StreamedBytes, s.NotKept)
	}
	harness.Must(t, os.Remove(filler))
	harness.Must(t, unix.Mount("tmpfs", dir, "tmpfs", unix.MS_REMOUNT, "size=64m,nr_inodes=1000"))
	harness.Must(t, small.PullBlob(second))
	small.WaitFor(t, "the end of the pull", time.Minute, func() error {
		if s := small.Status(t); s.Pulls.N > 0 {
			return fmt.Errorf("%d pulls", s.Pulls.N)
		}
		return nil
	})
	harness.Must(t, small.PullBlob(second))
	// The node counts bytes after it has sent them.
	small.WaitFor(t, "the second pull to come from the disk", time.Minute, func() error {
		if s := small.Status(t); s.NotKept != nil || s.BytesIn.Disk != int64(len(second.Data)) {
			return fmt.Errorf("%d bytes from disk, not kept: %+v", s.BytesIn.Disk, s.NotKept)
		}
		return nil
	})
}

// A disk that the kernel has made read-only keeps no node from starting. The node serves what is on
// it, and passes on what is not.
func TestNodeStartsOnReadOnlyDisk(t *testing.T) {
	t.Parallel()
	m, n := smallDiskMesh(t, 64*harness.MiB, nil, harness.NodeIn("east"))
	kept, other := m.Registry.PushBlob(t, "library/kept", 66, 3*harness.MiB), m.Registry.PushBlob(t, "library/other", 67, 3*harness.MiB)
	harness.Must(t, n.PullBlob(kept))
	harness.Must(t, n.Terminate(t, time.Minute))
	harness.Must(t, unix.Mount("tmpfs", n.Dir, "tmpfs", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	n.Start(t)
	harness.Must(t, n.PullBlob(kept))
	harness.Must(t, n.PullBlob(other))
	if s := n.Status(t); s.BytesIn.Disk != int64(len(kept.Data)) || s.StreamedBytes != int64(len(other.Data)) {
		t.Errorf("%d bytes from disk, %d streamed", s.BytesIn.Disk, s.StreamedBytes)
	}
	harness.Must(t, n.Terminate(t, time.Minute))
}

// Another program fills the disk in the middle of a pull. The client still gets the whole blob,
// and the registry sends nothing twice. Once there is space again, the next pull is stored and
// fetches only what is not on disk.
func TestPullSurvivesFullDisk(t *testing.T) {
	t.Parallel()
	const size = 48 * harness.MiB
	m, small := smallDiskMesh(t, 64*harness.MiB, []string{"--download-limit", "4MiB"}, harness.NodeIn("east"), harness.NodeIn("east"), harness.NodeIn("east"))
	b := m.Registry.PushBlob(t, "library/large", 62, size)
	harness.Concurrently(t, func() error { return m.Nodes[0].PullBlob(b) }, func() error { return m.Nodes[1].PullBlob(b) })
	body, err := small.OpenBlob(b)
	harness.Must(t, err)
	defer body.Close()
	first := make([]byte, 4*harness.MiB)
	_, err = io.ReadFull(body, first)
	harness.Must(t, err)
	filler := filepath.Join(small.Dir, "filler")
	fill(t, filler) // fills the disk before the pull ends, which would take another 11 s
	small.SetLimits(t, "--download", "0")
	next := make([]byte, 28*harness.MiB)
	_, err = io.ReadFull(body, next)
	harness.Must(t, err)
	checkFullDiskReported(t, small, harness.MiB) // while the client still reads: the node may delete a partial blob that no client reads
	harness.Must(t, harness.CheckBytes(small.Name, io.MultiReader(bytes.NewReader(first), bytes.NewReader(next), body), b.Data))
	body.Close()
	in := small.Status(t)
	t.Logf("disk full in the middle: in %+v, duplicate %d, streamed %d of %d", in.BytesIn, in.DuplicateBytes, in.StreamedBytes, size)
	if in.StreamedBytes > size-4*harness.MiB {
		t.Errorf("%d bytes streamed: the part on disk was not used", in.StreamedBytes)
	}

	harness.Must(t, os.Remove(filler))
	if s := small.Status(t); s.NotKept != nil {
		t.Errorf("with space again: %+v", s.NotKept)
	}
	small.WaitFor(t, "the end of the pull", time.Minute, func() error {
		if s := small.Status(t); s.Pulls.N > 0 {
			return fmt.Errorf("%d pulls", s.Pulls.N)
		}
		return nil
	})
	harness.Must(t, small.PullBlob(b))
	more := small.Status(t).BytesIn.Minus(in.BytesIn)
	t.Logf("second pull, with space: in %+v", more)
	if more.Network() > size-4*harness.MiB {
		t.Errorf("%d bytes were fetched again: the part on disk was not used", more.Network())
	}
	small.WaitFor(t, "the blob on disk", time.Minute, func() error {
		if small.Files(t)[small.BlobFile(b.Hash)] == size {
			return nil
		}
		return errors.New("it is not in the store")
	})
	m.CheckCopies(t, size, 1.0005)
}

// fill writes a file that takes all free space of its disk.
func fill(t testing.TB, name string) {
	t.Helper()
	f, err := os.Create(name)
	harness.Must(t, err)
	defer f.Close()
	for _, chunk := range []int{harness.MiB, 4096} {
		zeros := make([]byte, chunk)
		for err = nil; err == nil; {
			_, err = f.Write(zeros)
		}
		if !errors.Is(err, unix.ENOSPC) {
			t.Fatal(err)
		}
	}
}
