//go:build linux

package bench

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
)

// bare is a minimal pull from a peer, written in plain Go and run in this process. A file server
// sends the blob. A client hashes each piece and the whole blob, writes the pieces to disk and
// sends them on from there. The benchmarks compare meshd with it.
type bare struct {
	source *http.Client
	url    string // of the blob at the file server
	dir    string
	front  string // URL from which curl pulls
}

// bareMode says whether the file server encrypts what it sends.
type bareMode bool

const (
	encrypted bareMode = true
	plaintext bareMode = false
)

// startBare starts the servers of a minimal pull, for a blob of 1 GiB.
func startBare(b *testing.B, mode bareMode) *bare {
	b.Helper()
	p := &bare{dir: b.TempDir()}
	blob := filepath.Join(p.dir, "blob")
	writeStamped(b, blob)
	files := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, blob) }))
	if mode == encrypted {
		files.StartTLS()
	} else {
		files.Start()
	}
	b.Cleanup(files.Close)
	p.source, p.url = files.Client(), files.URL
	front := httptest.NewServer(p)
	b.Cleanup(front.Close)
	p.front = front.URL
	return p
}

func writeStamped(b *testing.B, path string) {
	b.Helper()
	f, err := os.Create(path)
	harness.Must(b, err)
	_, err = io.Copy(f, newStamped(gib))
	harness.Must(b, err)
	harness.Must(b, f.Close())
}

// ServeHTTP pulls the blob from the file server and sends it to curl at the same time.
func (p *bare) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := p.pull(w); err != nil {
		panic(http.ErrAbortHandler) // makes curl fail
	}
}

func (p *bare) pull(w http.ResponseWriter) error {
	f, err := os.CreateTemp(p.dir, "partial")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if err := unix.Fallocate(int(f.Fd()), 0, 0, gib); err != nil {
		return err
	}
	resp, err := p.source.Get(p.url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	w.Header().Set("Content-Length", fmt.Sprint(gib))
	w.Header().Set("Content-Type", "application/octet-stream")
	whole, piece := sha256.New(), make([]byte, harness.MiB)
	for off := int64(0); off < gib; off += harness.MiB {
		if _, err := io.ReadFull(resp.Body, piece); err != nil {
			return err
		}
		_ = sha256.Sum256(piece)
		_, _ = whole.Write(piece)
		if _, err := f.WriteAt(piece, off); err != nil {
			return err
		}
		if _, err := io.CopyN(w, f, harness.MiB); err != nil {
			return err
		}
	}
	return nil
}

// selfSeconds returns the processor time that this process has used.
func selfSeconds(b *testing.B) float64 {
	b.Helper()
	var r unix.Rusage
	harness.Must(b, unix.Getrusage(unix.RUSAGE_SELF, &r))
	return float64(r.Utime.Nano()+r.Stime.Nano()) / 1e9
}

// useMemory writes a large file and removes it, so that the machine really has the memory for the
// next files. In a virtual machine the hypervisor may have taken free memory back. The first write
// to each page of it is then slow, and writing a file can take ten times as long.
func useMemory(b *testing.B, dir string) { useMemoryFor(b, dir, gib) }

// useMemoryFor is useMemory for a blob of the given size.
func useMemoryFor(b *testing.B, dir string, size int64) {
	b.Helper()
	f, err := os.CreateTemp(dir, "memory")
	harness.Must(b, err)
	defer os.Remove(f.Name())
	defer f.Close()
	piece := make([]byte, harness.MiB)
	for range 3 * size / 2 / harness.MiB {
		_, err := f.Write(piece)
		harness.Must(b, err)
	}
}

// BenchmarkBare measures the processor time of a minimal pull and of each of its parts.
func BenchmarkBare(b *testing.B) {
	harness.NeedPrograms(b, "curl")
	p := startBare(b, encrypted)
	blob := filepath.Join(p.dir, "blob")
	sendfile := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, blob) }))
	defer sendfile.Close()
	piece := make([]byte, harness.MiB)
	parts := []struct {
		unit string
		do   func()
	}{
		{"sha256-s/GB", func() {
			h := sha256.New()
			for range gib / harness.MiB {
				_, _ = h.Write(piece)
			}
		}},
		{"tls-s/GB", func() {
			resp, err := p.source.Get(p.url)
			harness.Must(b, err)
			defer resp.Body.Close()
			for range gib / harness.MiB {
				_, err := io.ReadFull(resp.Body, piece)
				harness.Must(b, err)
			}
		}},
		{"write-s/GB", func() {
			f, err := os.CreateTemp(p.dir, "written")
			harness.Must(b, err)
			defer os.Remove(f.Name())
			defer f.Close()
			harness.Must(b, unix.Fallocate(int(f.Fd()), 0, 0, gib))
			for off := int64(0); off < gib; off += harness.MiB {
				_, err := f.WriteAt(piece, off)
				harness.Must(b, err)
			}
		}},
		{"sendfile-s/GB", func() { curl(b, sendfile.URL) }},
		{"all-s/GB", func() { curl(b, p.front) }},
	}
	used := make(map[string][]float64)
	for b.Loop() {
		for _, part := range parts {
			useMemory(b, p.dir)
			before := selfSeconds(b)
			part.do()
			used[part.unit] = append(used[part.unit], (selfSeconds(b)-before)/(gib/1e9))
		}
	}
	b.ReportMetric(0, "ns/op")
	for unit, values := range used {
		b.ReportMetric(median(values), unit)
	}
}
