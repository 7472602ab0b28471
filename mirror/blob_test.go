package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// newBlobWorld returns a world with a public blob of n bytes in the mesh, and the blob's URL path.
func newBlobWorld(t testing.TB, cfg Config, n int) (w *world, d digest.Digest, b *fakeBlob, target string) {
	w = newWorld(t, cfg)
	d, b = w.mesh.add(randomBytes(n))
	w.origin.repo("h.example", "team/app").add(b.data)
	return w, d, b, appPath + "blobs/" + d.String()
}

func TestBlob(t *testing.T) {
	w, d, b, target := newBlobWorld(t, Config{}, 3<<20+17)
	size := int64(len(b.data))
	tag := etag(d)
	for _, c := range []struct {
		name    string
		headers []string
		status  int
		off, n  int64
		rng     string // Content-Range
	}{
		{"whole", nil, 200, 0, size, ""},
		{"first-last", []string{"Range", "bytes=10-19"}, 206, 10, 10, fmt.Sprintf("bytes 10-19/%d", size)},
		{"open", []string{"Range", "bytes=2000000-"}, 206, 2000000, size - 2000000, fmt.Sprintf("bytes 2000000-%d/%d", size-1, size)},
		{"suffix", []string{"Range", "bytes=-5"}, 206, size - 5, 5, fmt.Sprintf("bytes %d-%d/%d", size-5, size-1, size)},
		{"whole as a range", []string{"Range", "bytes=0-"}, 206, 0, size, fmt.Sprintf("bytes 0-%d/%d", size-1, size)},
		{"several with more bytes than the blob", []string{"Range", "bytes=0-,0-"}, 200, 0, size, ""},
		{"malformed", []string{"Range", "bytes=x"}, 200, 0, size, ""},
		{"past the end", []string{"Range", "bytes=99999999-"}, 416, 0, 0, fmt.Sprintf("bytes */%d", size)},
		{"If-Range same", []string{"Range", "bytes=0-4", "If-Range", tag}, 206, 0, 5, fmt.Sprintf("bytes 0-4/%d", size)},
		{"If-Range other", []string{"Range", "bytes=0-4", "If-Range", `"x"`}, 200, 0, size, ""},
		{"If-Range weak", []string{"Range", "bytes=0-4", "If-Range", "W/" + tag}, 200, 0, size, ""},
		{"If-Range date", []string{"Range", "bytes=0-4", "If-Range", "Wed, 21 Oct 2015 07:28:00 GMT"}, 200, 0, size, ""},
		{"If-None-Match same", []string{"If-None-Match", tag}, 304, 0, 0, ""},
		{"If-None-Match other", []string{"If-None-Match", `"x"`}, 200, 0, size, ""},
		{"If-None-Match before Range", []string{"If-None-Match", tag, "Range", "bytes=0-4"}, 304, 0, 0, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			rec := w.do("GET", target, c.headers...)
			wantStatus(t, rec, c.status)
			h := rec.Header()
			if h.Get("Content-Range") != c.rng {
				t.Fatalf("Content-Range %q, want %q", h.Get("Content-Range"), c.rng)
			}
			if c.status == 416 {
				if codeOf(rec.Body.Bytes()) != codeRangeInvalid {
					t.Fatalf("body %s", rec.Body)
				}
				return
			}
			if h.Get("Etag") != tag || h.Get("Docker-Content-Digest") != d.String() || h.Get("Accept-Ranges") != "bytes" || h.Get("Content-Type") != "application/octet-stream" {
				t.Fatalf("%v", h)
			}
			if c.status == 304 {
				if rec.Body.Len() != 0 || h.Get("Content-Length") != "" {
					t.Fatalf("304 with a body: %v", h)
				}
				return
			}
			if !bytes.Equal(rec.Body.Bytes(), b.data[c.off:c.off+c.n]) || h.Get("Content-Length") != itoa(int(c.n)) {
				t.Fatalf("%d bytes, Content-Length %s", rec.Body.Len(), h.Get("Content-Length"))
			}
		})
	}
	if _, heads := w.origin.asked(); heads != 1 {
		t.Fatalf("%d questions", heads)
	}
}

// TestSeveralRanges compares the answer with that of the standard library's file server.
func TestSeveralRanges(t *testing.T) {
	w, d, b, target := newBlobWorld(t, Config{}, 3<<20+17)
	for _, header := range []string{"bytes=0-1,5-6", "bytes=2000000-2000099, -5", "bytes=0-0,0-0,", "bytes=7-8,99999999-,1-2"} {
		t.Run(header, func(t *testing.T) {
			rec := w.do("GET", target, "Range", header)
			wantStatus(t, rec, http.StatusPartialContent)
			if n := rec.Header().Get("Content-Length"); n != itoa(rec.Body.Len()) {
				t.Errorf("Content-Length %s for %d bytes", n, rec.Body.Len())
			}
			r := httptest.NewRequest(http.MethodGet, "/", nil)
			r.Header.Set("Range", header)
			want := httptest.NewRecorder()
			want.Header().Set("Content-Type", oci.TypeUnknown)
			http.ServeContent(want, r, "", time.Time{}, bytes.NewReader(b.data))
			if got, want := readParts(t, rec), readParts(t, want); !slices.Equal(got, want) || len(got) < 2 {
				t.Errorf("%d parts, want %d with the same ranges and bytes", len(got), len(want))
			}
		})
	}
	rec := w.do("GET", target, "Range", "bytes=0-1,5-6", "If-Range", `"x"`)
	wantStatus(t, rec, http.StatusOK)
	if want := w.mesh.wants[0]; want.Digest != d || want.First().Off != 0 || want.First().Len != 2 {
		t.Errorf("the mesh was asked for %d+%d", want.First().Off, want.First().Len)
	}
}

// readParts returns the range and the bytes of each part of a multipart answer.
func readParts(t *testing.T, rec *httptest.ResponseRecorder) (parts []string) {
	t.Helper()
	kind, params, err := mime.ParseMediaType(rec.Header().Get("Content-Type"))
	if err != nil || kind != "multipart/byteranges" {
		t.Fatalf("Content-Type %s, %v", rec.Header().Get("Content-Type"), err)
	}
	r := multipart.NewReader(rec.Body, params["boundary"])
	for {
		p, err := r.NextPart()
		if errors.Is(err, io.EOF) {
			return parts
		}
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(p)
		if err != nil {
			t.Fatal(err)
		}
		parts = append(parts, p.Header.Get("Content-Range")+p.Header.Get("Content-Type")+string(data))
	}
}

func TestBlobWant(t *testing.T) {
	w := newWorld(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	repo.login("Bearer me")
	img := w.addImage(repo, "latest", 777)
	auth := []string{"Authorization", "Bearer me"}
	manifest := w.do("GET", appPath+"manifests/latest", auth...).Header().Get("Docker-Content-Digest")
	w.do("GET", appPath+"blobs/"+img.layer.String(), auth...)
	want := fetch.Request{Ref: oci.Ref{Registry: "h.example", Repository: "team/app"}, Digest: img.layer, Size: 777, Authorization: "Bearer me"}
	want.From = fetch.Mesh | fetch.Containerd
	want.Position = fetch.Position{Image: crc32.ChecksumIEEE([]byte(manifest)), Number: 1}
	if len(w.mesh.wants) != 1 || !reflect.DeepEqual(w.mesh.wants[0], want) {
		t.Fatalf("%+v", w.mesh.wants)
	}
	if s := w.Stats(); s.BlobPulls != 1 || s.BlobBytes != 777 || s.ManifestPulls != 1 || s.Requests != 2 || s.GrantHits != 1 {
		t.Fatalf("%+v", s)
	}
}

// TestBlobWantHasTheRange: the mesh learns which part of a blob the client wants.
func TestBlobWantHasTheRange(t *testing.T) {
	w, _, _, target := newBlobWorld(t, Config{}, 100_000)
	for _, c := range []struct {
		header string
		off, n int64
	}{
		{"", 0, 0},
		{"bytes=0-", 0, 0},
		{"bytes=0-99999", 0, 0},
		{"bytes=10-19", 10, 10},
		{"bytes=99990-", 99990, 10},
		{"bytes=-51", 99949, 51},
		{"bytes=0-1,5-6", 0, 2}, // the second range is requested when it is read
		{"bytes=100000-", 0, 0}, // 416
	} {
		w.do("GET", target, "Range", c.header)
		w.mesh.mu.Lock()
		got := w.mesh.wants[len(w.mesh.wants)-1]
		w.mesh.mu.Unlock()
		if got.First().Off != c.off || max(got.First().Len, 0) != c.n {
			t.Errorf("%q: %+v", c.header, got.Ranges)
		}
	}
}

func TestOnlyAnOpenRangeResumesADownload(t *testing.T) {
	w, _, _, target := newBlobWorld(t, Config{}, 16<<20+1)
	for header, want := range map[string]fetch.Extent{"bytes=1-": fetch.RangesThenRest, "bytes=1-16777216": fetch.OnlyRanges} {
		w.do("GET", target, "Range", header)
		if got := w.mesh.wants[w.mesh.opened()-1].Extent; got != want {
			t.Errorf("%s: extent %d, want %d", header, got, want)
		}
	}
}

func TestBlobEmpty(t *testing.T) {
	w, _, _, target := newBlobWorld(t, Config{}, 0)
	rec := w.do("GET", target)
	if wantStatus(t, rec, 200); rec.Header().Get("Content-Length") != "0" {
		t.Fatalf("%v", rec.Header())
	}
	wantStatus(t, w.do("GET", target, "Range", "bytes=0-"), 416)
	wantStatus(t, w.do("GET", target, "Range", "bytes=-1"), 200)
}

func TestBlobHead(t *testing.T) {
	t.Run("cold", func(t *testing.T) {
		w, d, _, target := newBlobWorld(t, Config{}, 1234)
		for range 2 {
			rec := w.do("HEAD", target, "Range", "bytes=0-1")
			if wantStatus(t, rec, 200); rec.Header().Get("Content-Length") != "1234" || rec.Header().Get("Docker-Content-Digest") != d.String() || rec.Body.Len() != 0 {
				t.Fatalf("%v", rec.Header())
			}
		}
		if _, heads := w.origin.asked(); heads != 2 || w.mesh.opened() != 0 {
			t.Fatalf("%d questions, %d opens", heads, w.mesh.opened())
		}
	})
	t.Run("claimed by a manifest only", func(t *testing.T) {
		w := newWorld(t, Config{})
		repo := w.origin.repo("h.example", "team/app")
		img := w.addImage(repo, "latest", 100)
		// The manifest lies.
		w.origin.Intercept(origintest.Blobs, origintest.EditHeader(func(h http.Header) { h.Set("Content-Length", "101") }))
		w.do("GET", appPath+"manifests/latest")
		rec := w.do("HEAD", appPath+"blobs/"+img.layer.String())
		if rec.Header().Get("Content-Length") != "101" {
			t.Fatalf("%v", rec.Header())
		}
		w.origin.Intercept(origintest.Blobs, nil)
		repo.remove("blobs/" + img.config.String())
		wantStatus(t, w.do("HEAD", appPath+"blobs/"+img.config.String()), 404)
		wantStatus(t, w.do("GET", appPath+"blobs/"+img.config.String()), 404)
	})
	// A push begins with a HEAD of each layer. The registry may have been emptied since the last pull.
	t.Run("on disk, but no longer at the registry", func(t *testing.T) {
		w := newWorld(t, Config{})
		img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
		w.mesh.blobs[img.layer].onDisk = true
		w.do("GET", appPath+"manifests/latest")
		if rec := w.do("HEAD", appPath+"blobs/"+img.layer.String()); rec.Header().Get("Content-Length") != "100" {
			t.Fatalf("%v", rec.Header())
		}
		repo := w.origin.repo("h.example", "team/app")
		repo.remove("blobs/" + img.layer.String())
		wantStatus(t, w.do("HEAD", appPath+"blobs/"+img.layer.String()), 404)
		wantStatus(t, w.do("HEAD", appPath+"manifests/"+img.manifest.String()), 200)
		repo.remove("manifests/" + img.manifest.String())
		wantStatus(t, w.do("HEAD", appPath+"manifests/"+img.manifest.String()), 404)
	})
	t.Run("origin does not tell the size", func(t *testing.T) {
		w, _, _, target := newBlobWorld(t, Config{}, 100)
		w.origin.Intercept(origintest.Blobs, origintest.EditHeader(func(h http.Header) { h.Del("Content-Length") }))
		rec := w.do("HEAD", target)
		if wantStatus(t, rec, 200); rec.Header().Get("Content-Length") != "" {
			t.Fatalf("%v", rec.Header())
		}
		if rec = w.do("GET", target); rec.Body.Len() != 100 || w.mesh.wants[0].Size != -1 {
			t.Fatalf("%d bytes, want %+v", rec.Body.Len(), w.mesh.wants)
		}
	})
}

// TestBlobErrors checks the status and code of each failure before the first byte.
func TestBlobErrors(t *testing.T) {
	for _, c := range []struct {
		name   string
		fault  func(*fakeBlob)
		status int
		code   string
	}{
		{"not found", func(b *fakeBlob) { b.openErr = oci.ErrNotFound }, 404, codeBlobUnknown},
		{"busy", func(b *fakeBlob) { b.openErr = fmt.Errorf("open: %w", ErrBusy) }, 429, codeTooMany},
		{"draining", func(b *fakeBlob) { b.openErr = ErrDraining }, 503, codeUnavailable},
		{"corrupt", func(b *fakeBlob) { b.openErr = oci.ErrCorrupt }, 502, codeManifestInvalid},
		{"unreachable", func(b *fakeBlob) { b.openErr = errors.New("no route to host") }, 502, codeUnavailable},
		{"time-out", func(b *fakeBlob) { b.openErr = context.DeadlineExceeded }, 504, codeUnavailable},
		{"origin's 404", func(b *fakeBlob) { b.openErr = fmt.Errorf("give up: %w", &fakeError{status: 404}) }, 404, codeBlobUnknown},
		{"origin's 403", func(b *fakeBlob) { b.openErr = &fakeError{status: 403} }, 403, codeDenied},
		{"origin's 429", func(b *fakeBlob) { b.openErr = &fakeError{status: 429} }, 429, codeTooMany},
		{"origin's 500", func(b *fakeBlob) { b.openErr = &fakeError{status: 500} }, 502, codeUnavailable},
		{"fails before the first byte", func(b *fakeBlob) { b.cutErr = errors.New("gone") }, 502, codeUnavailable},
		{"corrupt before the first byte", func(b *fakeBlob) { b.cutErr = oci.ErrCorrupt }, 502, codeManifestInvalid},
		{"ends before the first byte", func(b *fakeBlob) { b.short = true }, 502, codeUnavailable},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, _, b, target := newBlobWorld(t, Config{}, 1000)
			c.fault(b)
			rec := w.do("GET", target, "Authorization", noLogin)
			wantStatus(t, rec, c.status)
			if codeOf(rec.Body.Bytes()) != c.code || rec.Header().Get("Etag") != "" || rec.Header().Get("Content-Range") != "" {
				t.Fatalf("%v %s", rec.Header(), rec.Body)
			}
		})
	}
}

// TestBlobFirstByteInTime: if the mesh hangs, before or after Open, the client gets a 504 after
// FirstByteTimeout.
func TestBlobFirstByteInTime(t *testing.T) {
	for name, fault := range map[string]func(*fakeBlob){
		"open hangs":       func(b *fakeBlob) { b.openHang = true },
		"first byte hangs": func(b *fakeBlob) { b.hangAt = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, _, b, target := newBlobWorld(t, Config{}, 1000)
				defer w.Close()
				fault(b)
				start := time.Now()
				rec := w.do("GET", target)
				wantStatus(t, rec, 504)
				if d := time.Since(start); d != 20*time.Second || codeOf(rec.Body.Bytes()) != codeUnavailable {
					t.Fatalf("%s after %v", rec.Body, d)
				}
			})
		})
	}
}

// TestCRIOGetsBytesInTime: CRI-O 1.30 to 1.32 cancel a pull after 10 s without progress. If the mesh
// hangs, the bytes come from the registry before that.
func TestCRIOGetsBytesInTime(t *testing.T) {
	for _, at := range []int64{0, 300_000} {
		synctest.Test(t, func(t *testing.T) {
			w, _, b, target := newBlobWorld(t, Config{}, 1<<20)
			defer w.Close()
			w.direct.add(b.data)
			b.hangAt = at
			start := time.Now()
			rec := w.do("GET", target, "User-Agent", "cri-o/1.31.0 go/go1.22.5 os/linux arch/amd64")
			if took := time.Since(start); rec.Code != 200 || rec.Body.Len() != len(b.data) || took >= 10*time.Second {
				t.Errorf("hangs at %d: %d, %d bytes after %v", at, rec.Code, rec.Body.Len(), took)
			}
		})
	}
}

// wantAbort serves a request and fails the test unless the mirror aborts the connection.
func wantAbort(t *testing.T, w *world, ctx context.Context, target string, headers ...string) {
	t.Helper()
	defer func() {
		if v := recover(); v != http.ErrAbortHandler {
			t.Fatalf("recovered %v, want an abort", v)
		}
	}()
	rec := w.doCtx(ctx, "GET", target, headers...)
	t.Fatalf("the body ended cleanly: %d with %d bytes", rec.Code, rec.Body.Len())
}

func TestBlobStallsMidway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, b, target := newBlobWorld(t, Config{}, 1<<20)
		defer w.Close()
		b.hangAt = 300_000
		start := time.Now()
		wantAbort(t, w, t.Context(), target)
		if d := time.Since(start); d != 60*time.Second {
			t.Fatalf("after %v", d)
		}
	})
}

func TestBlobFailsMidway(t *testing.T) {
	for name, fault := range map[string]func(*fakeBlob){
		"error":             func(b *fakeBlob) { b.cutErr = oci.ErrCorrupt },
		"wrong bytes":       func(b *fakeBlob) { b.cutErr = exchange.ErrRestarted },
		"early end":         func(b *fakeBlob) { b.short = true },
		"one byte too many": func(b *fakeBlob) { b.long = true },
	} {
		t.Run(name, func(t *testing.T) {
			w, _, b, target := newBlobWorld(t, Config{}, 1<<20)
			b.cutAt = 1<<20 - 1
			fault(b)
			wantAbort(t, w, t.Context(), target)
			if s := w.Stats(); s.Aborted != 1 || s.BlobPulls != 0 {
				t.Fatalf("%+v", s)
			}
		})
	}
}

func TestBlobClientLeaves(t *testing.T) {
	for name, at := range map[string]int64{"before the first byte": 0, "midway": 100_000} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, _, b, target := newBlobWorld(t, Config{}, 1<<20)
				defer w.Close()
				b.hangAt = at
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(time.Second, cancel)
				start := time.Now()
				wantAbort(t, w, ctx, target)
				if d := time.Since(start); d != time.Second {
					t.Fatalf("ended after %v", d)
				}
			})
		})
	}
}

// TestWrongBytesAreNotFinishedFromRegistry: if the client has got wrong bytes from the mesh, which then
// hangs, the answer is cut off. With the registry's bytes it would end as if it were right.
func TestWrongBytesAreNotFinishedFromRegistry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, b, target := newBlobWorld(t, Config{}, 1<<20)
		defer w.Close()
		w.direct.add(bytes.Clone(b.data))
		b.data[1000] ^= 1
		b.hangAt = 300_000
		wantAbort(t, w, t.Context(), target)
	})
}

// TestBlobFromRegistry: if the mesh does not deliver a blob, or only the first part of it, the
// client gets the rest from the registry.
func TestBlobFromRegistry(t *testing.T) {
	const size = 1 << 20
	for _, c := range []struct {
		name   string
		fault  func(*fakeBlob)
		ranged bool
		opened int // blobs opened at the registry
	}{
		{"no peer", func(b *fakeBlob) { b.openErr = errors.New("no peer and no origin has the blob") }, false, 1},
		{"a seed's 404", func(b *fakeBlob) { b.openErr = oci.ErrNotFound }, false, 1},
		{"busy", func(b *fakeBlob) { b.openErr = ErrBusy }, false, 1},
		{"draining", func(b *fakeBlob) { b.openErr = ErrDraining }, true, 1},
		{"open hangs", func(b *fakeBlob) { b.openHang = true }, false, 1},
		{"fails before the first byte", func(b *fakeBlob) { b.cutErr = errors.New("gone") }, true, 1},
		{"hangs before the first byte", func(b *fakeBlob) { b.hangAt = 0 }, false, 1},
		{"fails midway", func(b *fakeBlob) { b.cutAt, b.cutErr = size-1, errors.New("gone") }, false, 1},
		{"is lost midway", func(b *fakeBlob) { b.cutAt, b.cutErr, b.lost = 300_000, errors.New("gone"), true }, false, 1},
		{"hangs midway", func(b *fakeBlob) { b.hangAt = 300_000 }, false, 1},
		{"fails midway in a range", func(b *fakeBlob) { b.cutAt, b.cutErr = 300_000, errors.New("gone") }, true, 1},
		{"no fault", func(*fakeBlob) {}, false, 0},
		{"slow registry", func(b *fakeBlob) { b.openHang = true }, false, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, _, b, target := newBlobWorld(t, Config{}, size)
				defer w.Close()
				_, there := w.direct.add(b.data)
				if c.name == "slow registry" {
					there.hold = make(chan struct{})
					time.AfterFunc(w.cfg.FirstByteTimeout+content.OriginTimeout-time.Second, func() { close(there.hold) })
				}
				c.fault(b)
				status, want, header := 200, b.data, ""
				if c.ranged {
					status, want, header = 206, b.data[1000:], "bytes=1000-"
				}
				rec := w.do("GET", target, "Range", header)
				if rec.Code != status || !bytes.Equal(rec.Body.Bytes(), want) {
					t.Errorf("%d, %d bytes of %d", rec.Code, rec.Body.Len(), len(want))
				}
				if got := w.direct.opened(); got != c.opened || w.direct.unclosed() != 0 {
					t.Errorf("%d blobs opened at the registry, %d not closed", got, w.direct.unclosed())
				}
			})
		})
	}
}

// TestBlobGets503OfRegistry: if the mesh fails and the registry then answers 503, the
// client learns when to try again.
func TestBlobGets503OfRegistry(t *testing.T) {
	w, _, b, target := newBlobWorld(t, Config{}, 1000)
	_, there := w.direct.add(b.data)
	b.openErr = errors.New("no peer has the blob")
	there.openErr = &fakeError{status: 503, header: http.Header{"Retry-After": {"120"}}}
	if rec := w.do("GET", target); rec.Code != 503 || rec.Header().Get("Retry-After") != "120" {
		t.Errorf("%d %v %s", rec.Code, rec.Header(), rec.Body)
	}
}
