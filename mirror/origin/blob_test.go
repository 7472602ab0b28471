package origin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// raw returns a handler that sends a status line, headers and a body exactly as given, and closes
// the connection.
func raw(head, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			panic(err)
		}
		defer conn.Close()
		_, _ = fmt.Fprintf(conn, "HTTP/1.1 %s\r\n\r\n%s", head, body)
	}
}

// noHTTP is a handler that answers like an FTP server.
func noHTTP(w http.ResponseWriter, _ *http.Request) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "220 ftp ready "+strings.Repeat("x", 5000)+"\r\n")
}

func TestBlob(t *testing.T) {
	ten := "0123456789"
	for _, tt := range []struct {
		name           string
		handler        http.HandlerFunc
		digest         digest.Digest // default: ourBlob
		offset, length int64
		wantRange      string // Range header of the request
		open           error  // of Blob
		read           error  // of reading the body
		want           string
		size           int64
		ranged         bool
	}{
		{name: "whole", handler: serveBlob, length: -1, want: string(content), size: 1000},
		{name: "open range", handler: serveBlob, offset: 990, length: -1, wantRange: "bytes=990-", want: ten, size: 1000, ranged: true},
		{name: "range", handler: serveBlob, offset: 10, length: 10, wantRange: "bytes=10-19", want: ten, size: 1000, ranged: true},
		{name: "range from the start", handler: serveBlob, length: 10, wantRange: "bytes=0-9", want: ten, size: 1000, ranged: true},
		{name: "last byte", handler: serveBlob, offset: 999, length: 1, wantRange: "bytes=999-999", want: "9", size: 1000, ranged: true},
		{name: "range past the end is cut", handler: serveBlob, offset: 990, length: 100, wantRange: "bytes=990-1089", want: ten, size: 1000, ranged: true},
		{name: "range past all offsets", handler: serveBlob, offset: 990, length: 1<<63 - 1, wantRange: "bytes=990-", want: ten, size: 1000, ranged: true},
		{name: "range past the end is refused", handler: func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Range") != "" {
				http.Error(w, "range end 2000 > 1000 size", http.StatusRequestedRangeNotSatisfiable)
				return
			}
			serveBlob(w, r)
		}, length: 2000, wantRange: "bytes=0-1999", want: string(content), size: 1000},
		{name: "range after the end", handler: serveBlob, offset: 1000, length: 10, wantRange: "bytes=1000-1009", open: ErrRange},
		{name: "empty range", handler: serveBlob, open: ErrReference},
		{name: "negative offset", handler: serveBlob, offset: -1, length: 1, open: ErrReference},

		{name: "no ranges, from the start", handler: raw("200 OK\r\nContent-Length: 10", ten), length: 5, wantRange: "bytes=0-4", want: ten, size: 10},
		{name: "an error page, later", handler: raw("200 OK\r\nContent-Length: 4", "oops"), offset: 5, length: 5, wantRange: "bytes=5-9", open: errNotTheBlob},
		{name: "no ranges, later", handler: raw("200 OK\r\nContent-Length: 10", ten), offset: 5, length: 5, wantRange: "bytes=5-9", open: ErrNoRange},
		{name: "no length", handler: raw("200 OK\r\nConnection: close", ten), digest: digest.FromString(ten), length: -1, want: ten, size: -1},
		{name: "chunked", handler: raw("200 OK\r\nTransfer-Encoding: chunked", "a\r\n0123456789\r\n0\r\n\r\n"), digest: digest.FromString(ten), length: -1, want: ten, size: -1},
		{name: "no length, cut", handler: raw("200 OK\r\nConnection: close", ten), length: -1, want: ten, size: -1, read: io.ErrUnexpectedEOF},
		{name: "chunked, cut between two chunks", handler: raw("200 OK\r\nTransfer-Encoding: chunked", "a\r\n0123456789\r\n0\r\n\r\n"), length: -1, want: ten, size: -1, read: io.ErrUnexpectedEOF},
		{name: "empty", handler: raw("200 OK\r\nContent-Length: 0", ""), length: -1, size: 0},
		{name: "partial without a Range", handler: raw("206 Partial Content\r\nContent-Range: bytes 0-9/10\r\nContent-Length: 10", ten), length: -1, want: ten, size: 10, ranged: true},
		{name: "partial of unknown size", handler: raw("206 Partial Content\r\nContent-Range: bytes 0-9/*\r\nContent-Length: 10", ten), length: 20, wantRange: "bytes=0-19", want: ten, size: -1, ranged: true},
		{name: "partial, chunked", handler: raw("206 Partial Content\r\nContent-Range: bytes 5-14/15\r\nTransfer-Encoding: chunked", "a\r\n0123456789\r\n0\r\n\r\n"), offset: 5, length: -1, wantRange: "bytes=5-", want: ten, size: 15, ranged: true},

		{name: "wrong range", handler: raw("206 Partial Content\r\nContent-Range: bytes 0-9/20\r\nContent-Length: 10", ten), offset: 10, length: 10, wantRange: "bytes=10-19", open: ErrInvalid},
		{name: "longer range", handler: raw("206 Partial Content\r\nContent-Range: bytes 0-9/20\r\nContent-Length: 10", ten), length: 5, wantRange: "bytes=0-4", open: ErrInvalid},
		{name: "no Content-Range", handler: raw("206 Partial Content\r\nContent-Length: 10", ten), offset: 10, length: 10, wantRange: "bytes=10-19", open: ErrInvalid},
		{name: "nonsense Content-Range", handler: raw("206 Partial Content\r\nContent-Range: bytes 10-9/5\r\nContent-Length: 10", ten), offset: 10, length: 10, wantRange: "bytes=10-19", open: ErrInvalid},
		{name: "unsatisfied Content-Range in a 206", handler: raw("206 Partial Content\r\nContent-Range: bytes */5\r\nContent-Length: 10", ten), length: 10, wantRange: "bytes=0-9", open: ErrInvalid},
		{name: "lengths that contradict", handler: raw("206 Partial Content\r\nContent-Range: bytes 0-9/10\r\nContent-Length: 5", ten), length: 10, wantRange: "bytes=0-9", open: ErrInvalid},
		{name: "multipart", handler: raw("206 Partial Content\r\nContent-Type: multipart/byteranges; boundary=x\r\nContent-Length: 10", ten), length: 10, wantRange: "bytes=0-9", open: ErrInvalid},
		{name: "no content", handler: raw("204 No Content", ""), length: -1, open: ErrInvalid},
		{name: "not modified", handler: raw("304 Not Modified", ""), length: -1, open: ErrInvalid},
		{name: "length is not a number", handler: raw("200 OK\r\nContent-Length: ten", ten), length: -1, open: ErrUnreachable},
		{name: "negative length", handler: raw("200 OK\r\nContent-Length: -1", ten), length: -1, open: ErrUnreachable},
		{name: "two lengths", handler: raw("200 OK\r\nContent-Length: 10\r\nContent-Length: 11", ten), length: -1, open: ErrUnreachable},
		{name: "no HTTP", handler: noHTTP, length: -1, open: ErrUnreachable},

		{name: "short", handler: raw("200 OK\r\nContent-Length: 20", ten), length: -1, want: ten, size: 20, read: io.ErrUnexpectedEOF},
		{name: "short range", handler: raw("206 Partial Content\r\nContent-Range: bytes 5-24/25\r\nContent-Length: 20", ten), offset: 5, length: 20, wantRange: "bytes=5-24", want: ten, size: 25, ranged: true, read: io.ErrUnexpectedEOF},
		{name: "short range with a clean end", handler: raw("206 Partial Content\r\nContent-Range: bytes 5-24/25\r\nTransfer-Encoding: chunked", "a\r\n0123456789\r\n0\r\n\r\n"), offset: 5, length: 20, wantRange: "bytes=5-24", want: ten, size: 25, ranged: true, read: io.ErrUnexpectedEOF},
		{name: "range that the origin cut", handler: raw("206 Partial Content\r\nContent-Range: bytes 0-9/50\r\nContent-Length: 10", ten), length: 20, wantRange: "bytes=0-19", want: ten, size: 50, ranged: true, read: io.ErrUnexpectedEOF},
		{name: "open range that the origin cut", handler: raw("206 Partial Content\r\nContent-Range: bytes 0-9/50\r\nContent-Length: 10", ten), offset: 0, length: 50, wantRange: "bytes=0-49", want: ten, size: 50, ranged: true, read: io.ErrUnexpectedEOF},
		{name: "cut in a chunk", handler: raw("200 OK\r\nTransfer-Encoding: chunked", "14\r\n0123456789"), length: -1, want: ten, size: -1, read: io.ErrUnexpectedEOF},
		{name: "bad chunk", handler: raw("200 OK\r\nTransfer-Encoding: chunked", "a\r\n0123456789\r\nzz\r\n"), length: -1, want: ten, size: -1, read: ErrUnreachable},
		{name: "long range", handler: raw("206 Partial Content\r\nContent-Range: bytes 0-4/5\r\nTransfer-Encoding: chunked", "a\r\n0123456789\r\n0\r\n\r\n"), length: 5, wantRange: "bytes=0-4", want: "01234", size: 5, ranged: true, read: ErrInvalid},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newMemNetwork(t)
			var sawRange string // of the first request
			var asked bool
			f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
				if !asked {
					asked, sawRange = true, r.Header.Get("Range")
				}
				tt.handler(w, r)
			})
			cfg := plain()
			cfg.attempts = 1
			r := wholeBlob()
			r.Offset, r.Length = tt.offset, tt.length
			r.Digest = cmp.Or(tt.digest, r.Digest)
			b, err := f.client(cfg).Blob(context.Background(), r)
			if !errors.Is(err, tt.open) {
				t.Fatalf("open: %v, want %v", err, tt.open)
			}
			if sawRange != tt.wantRange {
				t.Errorf("Range: %q, want %q", sawRange, tt.wantRange)
			}
			if err != nil {
				var e *Error
				if !errors.As(err, &e) || e.Registry != "reg.test" || e.Op == "" {
					t.Errorf("incomplete error: %#v", err)
				}
				return
			}
			defer b.Close()
			if b.Size != tt.size || b.Offset != tt.offset || b.Ranged != tt.ranged {
				t.Errorf("size %d offset %d ranged %v, want %d %d %v", b.Size, b.Offset, b.Ranged, tt.size, tt.offset, tt.ranged)
			}
			got, err := io.ReadAll(b)
			if string(got) != tt.want {
				t.Errorf("read %d bytes, want %d", len(got), len(tt.want))
			}
			if !errors.Is(err, tt.read) {
				t.Errorf("read: %v, want %v", err, tt.read)
			}
			if _, again := b.Read(make([]byte, 1)); err == nil && again != io.EOF || err != nil && !errors.Is(again, tt.read) {
				t.Errorf("read again: %v", again)
			}
			if tt.read != nil && !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrUnreachable) {
				t.Errorf("read: %v is neither ErrInvalid nor ErrUnreachable", err)
			}
		})
	}
}

// If the registry sends the whole blob instead of the requested range, the client does not read
// it: it may have gigabytes.
func TestNoRangeIsNotRead(t *testing.T) {
	f := newMemNetwork(t)
	wrote := make(chan int64, 1)
	f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(1<<30))
		n, _ := io.CopyN(w, zeros{}, 1<<30)
		wrote <- n
	})
	r := wholeBlob()
	r.Offset = 1 << 20
	if _, err := f.client(plain()).Blob(context.Background(), r); !errors.Is(err, ErrNoRange) {
		t.Fatalf("got %v, want ErrNoRange", err)
	}
	if n := <-wrote; n > 1<<20 {
		t.Errorf("the origin sent %d bytes", n)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestHeadBlob(t *testing.T) {
	empty := digest.FromString("")
	only := func(method string, then, other http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Method == method {
				then(w, r)
			} else {
				other(w, r)
			}
		}
	}
	for _, tt := range []struct {
		name    string
		handler http.HandlerFunc
		digest  digest.Digest
		size    int64
		err     error
		asked   string
	}{
		{name: "HEAD", handler: serveBlob, size: 1000, asked: "HEAD"},
		{name: "no HEAD: 405", handler: only("HEAD", status(405), serveBlob), size: 1000, asked: "HEAD GET"},
		{name: "no HEAD: 501", handler: only("HEAD", status(501), serveBlob), size: 1000, asked: "HEAD GET"},
		{name: "no HEAD: 400", handler: only("HEAD", status(400), serveBlob), size: 1000, asked: "HEAD GET"},
		{name: "no HEAD: 404", handler: only("HEAD", status(404), serveBlob), size: 1000, asked: "HEAD GET"},
		{name: "HEAD without length", handler: only("HEAD", raw("200 OK", ""), serveBlob), size: 1000, asked: "HEAD GET"},
		{name: "HEAD with length 0", handler: only("HEAD", raw("200 OK\r\nContent-Length: 0", ""), serveBlob), size: 1000, asked: "HEAD GET"},
		{name: "HEAD of the empty blob", handler: raw("200 OK\r\nContent-Length: 0", ""), digest: empty, size: 0, asked: "HEAD"},
		{name: "no HEAD, no Range", handler: only("HEAD", status(405), raw("200 OK\r\nContent-Length: 1000", string(content))), size: 1000, asked: "HEAD GET"},
		{name: "no HEAD, no length", handler: only("HEAD", status(405), raw("200 OK\r\nTransfer-Encoding: chunked", "1\r\nx\r\n0\r\n\r\n")), size: -1, asked: "HEAD GET"},
		{name: "missing", handler: status(404), err: oci.ErrNotFound, asked: "HEAD GET"},
		{name: "denied", handler: status(403), err: oci.ErrDenied, asked: "HEAD GET"},
		{name: "unauthorized", handler: status(401), err: oci.ErrUnauthorized, asked: "HEAD GET"},
		{name: "broken", handler: status(500), err: ErrUnreachable, asked: "HEAD GET"},
		{name: "empty blob without HEAD", handler: only("HEAD", status(405), raw("200 OK\r\nContent-Length: 0", "")), digest: empty, size: 0, asked: "HEAD GET"},
		{name: "overloaded", handler: status(503), err: ErrUnreachable, asked: "HEAD"},
		{name: "bad digest", digest: "sha256:ABC", err: ErrReference},
		{name: "unknown algorithm", digest: "md5:d41d8cd98f00b204e9800998ecf8427e", err: ErrReference},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newMemNetwork(t)
			var asked string
			f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
				if asked != "" {
					asked += " "
				}
				asked += r.Method
				if r.Method == "GET" && r.Header.Get("Range") != "" {
					t.Errorf("GET with Range %q", r.Header.Get("Range"))
				}
				tt.handler(w, r)
			})
			cfg := plain()
			cfg.attempts = 1
			r := wholeBlob()
			if tt.digest != "" {
				r.Digest = tt.digest
			}
			size, err := f.client(cfg).HeadBlob(context.Background(), r)
			if size != tt.size || !errors.Is(err, tt.err) {
				t.Errorf("got %d, %v; want %d, %v", size, err, tt.size, tt.err)
			}
			if asked != tt.asked {
				t.Errorf("asked %q, want %q", asked, tt.asked)
			}
		})
	}
}

// Connections are reused after a HEAD, a small error body, and a body that was read to its last
// byte.
func TestConnectionIsReused(t *testing.T) {
	f := newMemNetwork(t)
	f.serve("http://reg.test", "10.0.0.1", serveBlob)
	c := f.client(plain())
	missing := wholeBlob()
	missing.Digest = digest.FromString("missing")
	for range 5 {
		if _, err := c.HeadBlob(context.Background(), wholeBlob()); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Blob(context.Background(), missing); !errors.Is(err, oci.ErrNotFound) {
			t.Fatal(err)
		}
		b, err := c.Blob(context.Background(), wholeBlob())
		if err != nil {
			t.Fatal(err)
		}
		got := make([]byte, len(content)) // without a Read that returns io.EOF
		if _, err := io.ReadFull(b, got); err != nil || !bytes.Equal(got, content) {
			t.Fatal(err)
		}
		b.Close()
	}
	if n := f.count("reg.test:80"); n != 1 {
		t.Errorf("%d connections for 15 requests", n)
	}
}

func TestBodyTimeouts(t *testing.T) {
	for _, tt := range []struct {
		name string
		gap  time.Duration // between the ten bytes
		hang bool          // after the tenth
		want error
		took time.Duration
	}{
		{"slow but steady", idleTimeout - 1, false, nil, 9 * (idleTimeout - 1)},
		{"too slow", idleTimeout + 1, false, ErrTimeout, idleTimeout},
		{"hangs", time.Second, true, ErrTimeout, 9*time.Second + idleTimeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Content-Length", "10")
					if tt.hang {
						w.Header().Set("Content-Length", "11")
					}
					for i := range 10 {
						if _, err := w.Write([]byte{byte('0' + i)}); err != nil {
							return
						}
						_ = http.NewResponseController(w).Flush()
						time.Sleep(tt.gap)
					}
					if tt.hang {
						<-r.Context().Done()
					}
				})
				start := time.Now()
				b, err := f.client(plain()).Blob(context.Background(), wholeBlob())
				if err != nil {
					t.Fatal(err)
				}
				defer b.Close()
				_, err = io.ReadAll(b)
				if !errors.Is(err, tt.want) || tt.want != nil && !errors.Is(err, ErrUnreachable) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
				if took := time.Since(start); took != tt.took {
					t.Errorf("took %s, want %s", took, tt.took)
				}
			})
		})
	}
}

// A registry may pause in each answer, for example while a virus scanner holds it back. Later requests
// wait longer for it, so that one of them succeeds.
func TestPauseInEachBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", fmt.Sprint(len(content)))
			_, _ = w.Write(content[:10])
			_ = http.NewResponseController(w).Flush()
			time.Sleep(50 * time.Second)
			_, _ = w.Write(content[10:])
		})
		c := f.client(plain())
		for _, want := range []struct {
			err  error
			took time.Duration
		}{{ErrTimeout, 15 * time.Second}, {ErrTimeout, 30 * time.Second}, {nil, 50 * time.Second}, {nil, 50 * time.Second}} {
			start := time.Now()
			if err := pull(c, ""); !errors.Is(err, want.err) || time.Since(start) != want.took {
				t.Errorf("%v after %s, want %v after %s", err, time.Since(start), want.err, want.took)
			}
		}
		if got := c.stalls.patience("other.test", time.Second); got != time.Second {
			t.Errorf("another registry gets %s", got)
		}
		time.Sleep(stallTime)
		if got := c.stalls.patience("reg.test", time.Second); got != time.Second {
			t.Errorf("later the registry gets %s", got)
		}
	})
}

// idleTimeout runs only during a Read, not while the reader pauses.
func TestReaderMayPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		f.serve("http://reg.test", "10.0.0.1", serveBlob)
		b, err := f.client(plain()).Blob(context.Background(), wholeBlob())
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		for range 10 {
			time.Sleep(time.Hour)
			if _, err := io.ReadFull(b, make([]byte, 100)); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestBodyEndsWithContextAndClose(t *testing.T) {
	for _, tt := range []struct {
		name string
		end  func(context.CancelFunc, *Body)
		want error
	}{
		{"context", func(cancel context.CancelFunc, _ *Body) { cancel() }, context.Canceled},
		{"close", func(_ context.CancelFunc, b *Body) { _ = b.Close() }, ErrClosed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Content-Length", "10")
					fmt.Fprint(w, "0")
					_ = http.NewResponseController(w).Flush()
					<-r.Context().Done()
				})
				ctx, cancel := context.WithCancel(context.Background())
				defer cancel()
				b, err := f.client(plain()).Blob(ctx, wholeBlob())
				if err != nil {
					t.Fatal(err)
				}
				defer b.Close()
				if _, err := io.ReadFull(b, make([]byte, 1)); err != nil {
					t.Fatal(err)
				}
				time.AfterFunc(time.Second, func() { tt.end(cancel, b) })
				start := time.Now()
				_, err = b.Read(make([]byte, 10))
				if !errors.Is(err, tt.want) || errors.Is(err, ErrUnreachable) {
					t.Errorf("got %v, want %v", err, tt.want)
				}
				if took := time.Since(start); took != time.Second {
					t.Errorf("took %s", took)
				}
			})
		})
	}
}

// The client remembers for a minute which credentials a private blob was sent to.
func TestSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Authorization") != "Bearer mine" {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			serveBlob(w, r)
		})
		c := f.client(plain())
		defer c.Close()
		for _, authorization := range []string{"Bearer mine", "Bearer yours", ""} {
			r := wholeBlob()
			r.Authorization = authorization
			if b, err := c.Blob(t.Context(), r); err == nil {
				b.Close()
			}
			if got := c.Sent(r.Ref, r.Digest, authorization); got != (authorization == "Bearer mine") {
				t.Errorf("%q: %v", authorization, got)
			}
		}
		time.Sleep(sentTTL)
		if c.Sent(testRef, wholeBlob().Digest, "Bearer mine") {
			t.Error("still known after a minute")
		}
	})
}
