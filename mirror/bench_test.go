package mirror

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/meshd-project/meshd/internal/byterange"
)

// discard is a response writer that keeps only the status.
type discard struct {
	h      http.Header
	status int
}

func (d *discard) Header() http.Header         { return d.h }
func (d *discard) WriteHeader(status int)      { d.status = status }
func (d *discard) Write(p []byte) (int, error) { return len(p), nil }

func benchRequest(b *testing.B, w *world, target string, headers ...string) {
	r := httptest.NewRequestWithContext(context.Background(), "GET", target, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	b.ReportAllocs()
	for b.Loop() {
		d := &discard{h: http.Header{}}
		w.ServeHTTP(d, r)
		if d.status >= 300 {
			b.Fatalf("status %d", d.status)
		}
	}
}

// BenchmarkRange measures how long the handler takes to answer a request for a range, without a
// network.
func BenchmarkRange(b *testing.B) {
	for _, n := range []int{1 << 10, 64 << 10, 1 << 20} {
		b.Run(fmt.Sprint(n>>10, "KiB"), func(b *testing.B) {
			w, _, _, target := newBlobWorld(b, Config{}, 8<<20)
			b.SetBytes(int64(n))
			benchRequest(b, w, target, "Range", fmt.Sprintf("bytes=%d-%d", 1<<20, 1<<20+n-1))
		})
	}
}

func BenchmarkManifestFromDisk(b *testing.B) {
	w := newWorld(b, Config{})
	img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
	benchRequest(b, w, appPath+"manifests/"+img.manifest.String())
}

// BenchmarkFile sends a file over loopback. net/http's own file server is there to compare with.
func BenchmarkFile(b *testing.B) {
	const size = 64 << 20
	w, _, blob, target := newBlobWorld(b, Config{}, size)
	blob.file = tempFile(b, blob.data)
	std := http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) { http.ServeFile(rw, r, blob.file) })
	for name, handler := range map[string]http.Handler{"mirror": w, "net-http": std} {
		b.Run(name, func(b *testing.B) {
			srv := httptest.NewUnstartedServer(nil)
			srv.Config = NewServer(handler)
			srv.Start()
			defer srv.Close()
			b.SetBytes(size)
			for b.Loop() {
				resp, err := srv.Client().Get(srv.URL + target)
				if err != nil {
					b.Fatal(err)
				}
				n, err := io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
				if n != size || err != nil {
					b.Fatalf("%d bytes, %v", n, err)
				}
			}
		})
	}
}

// BenchmarkSmallBlob requests a cached 1 KiB blob again and again on one connection.
func BenchmarkSmallBlob(b *testing.B) {
	w, _, _, target := newBlobWorld(b, Config{}, 1<<10)
	srv := w.serve(b, nil)
	b.ReportAllocs()
	for b.Loop() {
		resp, err := srv.Client().Get(srv.URL + target)
		if err != nil {
			b.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
	}
}

func BenchmarkParsePath(b *testing.B) {
	p := "/v2/harbor.example:8443/team/app/blobs/" + someSHA256
	b.ReportAllocs()
	for b.Loop() {
		rt, err := parsePath(p)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := resolve(rt.name, "", "docker.io", func(string) bool { return false }); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkParseRange(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		if _, err := byterange.ParseAll("bytes=1048576-2097151", 1<<30); err != nil {
			b.Fatal(err)
		}
	}
}
