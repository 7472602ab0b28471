package origin

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
)

func compress(data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(data)
	_ = w.Close()
	return b.Bytes()
}

// layer returns a compressed tar archive with one file of size bytes.
func layer(t *testing.T, size int) []byte {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	if err := w.WriteHeader(&tar.Header{Name: "f", Size: int64(size), Mode: 0o600}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(bytes.Repeat([]byte("x"), size)); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return compress(b.Bytes())
}

// A body that the server compressed unasked is decompressed. A layer that is merely labelled as
// compressed stays as it is.
func TestUnaskedGzip(t *testing.T) {
	big := layer(t, 1<<20)
	for _, tt := range []struct {
		name, encoding string
		want, sent     []byte
		size           int64 // of a blob; -1: unknown
	}{
		{"config", "gzip", []byte(`{"os":"linux"}`), compress([]byte(`{"os":"linux"}`)), -1},
		{"other name and case", "X-GZip", content, compress(content), -1},
		{"empty", "gzip", nil, compress(nil), -1},
		{"layer compressed again", "gzip", big, compress(big), -1},
		{"labelled layer", "gzip", big, big, int64(len(big))},
		{"labelled empty layer", "gzip", compress(make([]byte, 1024)), compress(make([]byte, 1024)), int64(len(compress(make([]byte, 1024))))},
		{"labelled config", "gzip", content, content, int64(len(content))},
		{"labelled as identity", "identity", content, content, int64(len(content))},
	} {
		for _, length := range []int64{-1, 10} {
			t.Run(tt.name+" "+strconv.FormatInt(length, 10), func(t *testing.T) {
				f := newMemNetwork(t)
				f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
					w.Header().Set("Content-Encoding", tt.encoding)
					w.Header().Set("Content-Length", strconv.Itoa(len(tt.sent)))
					if r.Header.Get("Range") != "" { // the whole blob, sent as a range
						w.Header().Set("Content-Range", "bytes 0-"+strconv.Itoa(len(tt.sent)-1)+"/"+strconv.Itoa(len(tt.sent)))
						w.WriteHeader(http.StatusPartialContent)
					}
					_, _ = w.Write(tt.sent)
				})
				c := f.client(plain())
				r := BlobRequest{Ref: testRef, Digest: digest.FromBytes(tt.want), Length: length}
				b, err := c.Blob(context.Background(), r)
				if err != nil {
					t.Fatal(err)
				}
				defer b.Close()
				got, err := io.ReadAll(b)
				if err != nil || !bytes.Equal(got, tt.want) || b.Size != tt.size {
					t.Errorf("read %d bytes of %d, %v; size %d, want %d", len(got), len(tt.want), err, b.Size, tt.size)
				}
			})
		}
	}
}

// Manifests, error bodies and tokens are decompressed too. The answer to a HEAD has no length if
// the server sent the length of the compressed bytes.
func TestUnaskedGzipEverywhere(t *testing.T) {
	f := newMemNetwork(t)
	send := func(w http.ResponseWriter, status int, body string) {
		w.Header().Set("Content-Encoding", "gzip")
		w.Header().Set("Content-Length", strconv.Itoa(len(compress([]byte(body)))))
		w.WriteHeader(status)
		_, _ = w.Write(compress([]byte(body)))
	}
	f.serve("http://auth.test", "10.0.0.2", func(w http.ResponseWriter, _ *http.Request) { send(w, 200, `{"token":"good"}`) })
	f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer good":
			w.Header().Set("WWW-Authenticate", `Bearer realm="http://auth.test/"`)
			send(w, 401, "{}")
		case strings.HasSuffix(r.URL.Path, "/v1"):
			send(w, 200, "manifest")
		default:
			send(w, 404, `{"errors":[{"code":"MANIFEST_UNKNOWN"}]}`)
		}
	})
	c := f.client(plain())
	resp, err := c.Do(context.Background(), Request{Ref: testRef, Path: "manifests/v1"})
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); string(got) != "manifest" || err != nil || resp.ContentLength != -1 || resp.Header.Get("Content-Encoding") != "" {
		t.Errorf("%q, %v, %v", got, err, resp)
	}
	head, err := c.Do(context.Background(), Request{Ref: testRef, Method: http.MethodHead, Path: "manifests/v1"})
	if err != nil {
		t.Fatal(err)
	}
	defer head.Body.Close()
	if head.ContentLength != -1 || head.Header.Get("Content-Length") != "" {
		t.Errorf("HEAD: %v", head)
	}
	_, err = c.Do(context.Background(), Request{Ref: testRef, Path: "manifests/v2"})
	var e *Error
	if !errors.As(err, &e) || len(e.Codes) != 1 || e.Codes[0].Code != "MANIFEST_UNKNOWN" {
		t.Errorf("got %v", err)
	}
}

// A body that is cut off or damaged ends in an error, never in a clean end.
func TestDamagedGzip(t *testing.T) {
	encoded := compress(bytes.Repeat([]byte("0123456789"), 10_000))
	damaged := bytes.Clone(encoded)
	damaged[len(damaged)-5] ^= 1 // in the checksum
	for name, sent := range map[string][]byte{"cut": encoded[:len(encoded)-9], "damaged": damaged} {
		f := newMemNetwork(t)
		f.serve("http://reg.test", "10.0.0.1", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Encoding", "gzip")
			_, _ = w.Write(sent)
		})
		b, err := f.client(plain()).Blob(context.Background(), wholeBlob())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(b); !errors.Is(err, ErrUnreachable) {
			t.Errorf("%s: got %v", name, err)
		}
		b.Close()
	}
}
