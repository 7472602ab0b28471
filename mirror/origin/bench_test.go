package origin

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin/route"
)

const benchSize = 64 << 20

var benchBytes = make([]byte, 1<<20)

func serveBench(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Length", strconv.Itoa(benchSize))
	for range benchSize / len(benchBytes) {
		if _, err := w.Write(benchBytes); err != nil {
			return
		}
	}
}

// readBlobs reads n blobs at once, in pieces of 1 MiB.
func readBlobs(b *testing.B, c *Client, n int) {
	b.SetBytes(int64(n) * benchSize)
	b.ReportAllocs()
	for b.Loop() {
		var wg sync.WaitGroup
		for range n {
			wg.Go(func() {
				body, err := c.Blob(context.Background(), wholeBlob())
				if err != nil {
					b.Error(err)
					return
				}
				defer body.Close()
				piece := make([]byte, 1<<20)
				for {
					if _, err := io.ReadFull(body, piece); err == io.EOF {
						return
					} else if err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		wg.Wait()
	}
}

// BenchmarkBlob reads one blob over plain HTTP, with Client and for comparison with net/http's
// client.
func BenchmarkBlob(b *testing.B) {
	srv := httptest.NewServer(http.HandlerFunc(serveBench))
	defer srv.Close()
	b.Run("client=ours", func(b *testing.B) {
		c, err := New(Config{Registries: []Registry{{Host: "reg.test", URL: srv.URL}}})
		if err != nil {
			b.Fatal(err)
		}
		defer c.Close()
		readBlobs(b, c, 1)
	})
	b.Run("client=net-http", func(b *testing.B) {
		b.SetBytes(benchSize)
		piece := make([]byte, 1<<20)
		for b.Loop() {
			resp, err := srv.Client().Get(srv.URL)
			if err != nil {
				b.Fatal(err)
			}
			for err == nil {
				_, err = io.ReadFull(resp.Body, piece)
			}
			resp.Body.Close()
		}
	})
}

// BenchmarkBlobProtocol reads four blobs at once over TLS. It is the reason for speaking HTTP/1.1
// only.
func BenchmarkBlobProtocol(b *testing.B) {
	for _, protocol := range []string{"HTTP1", "HTTP2"} {
		b.Run("protocol="+protocol, func(b *testing.B) {
			srv := httptest.NewUnstartedServer(http.HandlerFunc(serveBench))
			srv.EnableHTTP2 = protocol == "HTTP2"
			srv.StartTLS()
			defer srv.Close()
			c, err := New(Config{Registries: []Registry{{Host: "reg.test", URL: srv.URL}}})
			if err != nil {
				b.Fatal(err)
			}
			defer c.Close()
			n := newTransports(newAddressBook(Config{}).dial, &tls.Config{RootCAs: srv.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs})
			pool := route.NewPool(func(to transportKey) *http.Transport {
				t := n.Get(to)
				t.Protocols.SetHTTP1(protocol == "HTTP1")
				t.Protocols.SetHTTP2(protocol == "HTTP2")
				return t
			})
			c.configured["reg.test"].connections = func() connections { return connections{all: pool} }
			readBlobs(b, c, 4)
		})
	}
}
