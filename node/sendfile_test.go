package node

import (
	"bytes"
	"io"
	"net"
	"net/http"
	neturl "net/url"
	"os"
	"sync/atomic"
	"testing"

	"github.com/meshd-project/meshd/internal/sockets"
	"github.com/meshd-project/meshd/seed/origin/origintest"
)

// countingListener counts the bytes that its connections send. It counts those that the kernel
// sends from files (sendfile) separately from those that are copied from memory.
type countingListener struct {
	sockets.Socket
	sendfile, copied atomic.Int64
}

func (l *countingListener) Accept() (net.Conn, error) {
	c, err := l.Socket.Accept()
	if err != nil {
		return nil, err
	}
	return countingConn{c.(*net.TCPConn), l}, nil
}

type countingConn struct {
	*net.TCPConn
	l *countingListener
}

func (c countingConn) Write(p []byte) (int, error) {
	n, err := c.TCPConn.Write(p)
	c.l.copied.Add(int64(n))
	return n, err
}

// ReadFrom counts bytes as sent by the kernel if src has the one type that package net sends by
// sendfile.
func (c countingConn) ReadFrom(src io.Reader) (int64, error) {
	counter := &c.l.copied
	if limited, ok := src.(*io.LimitedReader); ok {
		if _, ok := limited.R.(*os.File); ok {
			counter = &c.l.sendfile
		}
	}
	n, err := c.TCPConn.ReadFrom(src)
	counter.Add(n)
	return n, err
}

// However a client requests a stored blob, the node sends its bytes by sendfile, except for those at the
// end that a socket may hold.
func TestBlobsAreSentBySendfile(t *testing.T) {
	const copiedTail = 16 << 20
	data := bytes.Repeat([]byte("0123456789abcdef"), 1_250_000) // 20 MB
	registry := origintest.Start(t)
	site := newFileSite(t, len(data))
	c := testConfig(t, "")
	c.Seed = true
	c.Origin.Registries = []Registry{{Host: "good.test", URL: registry.URL}}
	c.Files.Gateway = []FileHost{site.host(t)}
	c.Files.Allow = c.Files.Gateway
	p := newProcess(c)
	p.listenFor(t, "mirror-addr")
	sent := &countingListener{Socket: p.sockets["mirror-addr"]}
	p.sockets["mirror-addr"] = sent
	n := launchProcess(t, p, nil)
	blob := "/v2/app/blobs/" + registry.PushBlob(data).String()
	get := func(t *testing.T, proxy, url, byteRange string) (*http.Response, []byte) {
		t.Helper()
		tr := &http.Transport{DisableCompression: true}
		if proxy != "" {
			tr.Proxy = func(*http.Request) (*neturl.URL, error) { return neturl.Parse(proxy) }
		}
		defer tr.CloseIdleConnections()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		if byteRange != "" {
			req.Header.Set("Range", byteRange)
		}
		resp, err := tr.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp, body
	}
	inMesh := n.mirrorURL(blob) + "?ns=good.test"
	file := n.mirrorURL("/mesh/" + site.URL + "/a.tar")
	get(t, "", inMesh, "")
	get(t, "", file, "")
	eventually(t, "both to be stored and counted", func() bool {
		return len(n.statusNow(t).Pulls) == 0 && sent.copied.Load() > int64(2*len(data))
	})
	for _, row := range []struct {
		name, proxy, url, byteRange string
		want                        []byte
	}{
		{"whole", "", inMesh, "", data},
		{"range", "", inMesh, "bytes=1000000-18999999", data[1_000_000:19_000_000]},
		{"proxy", n.mirrorURL(""), "http://good.test" + blob, "", data},
		{"file", "", file, "", site.data},
	} {
		t.Run(row.name, func(t *testing.T) {
			files, copied := sent.sendfile.Load(), sent.copied.Load()
			resp, body := get(t, row.proxy, row.url, row.byteRange)
			if !bytes.Equal(body, row.want) {
				t.Fatalf("%s, %d bytes: %.200q", resp.Status, len(body), body)
			}
			most := int64(512 + copiedTail) // net/http copies 512 bytes to detect the content type
			n := int64(len(row.want))
			// The client may read bytes before they are counted.
			eventually(t, "the counters to include the response", func() bool {
				return sent.sendfile.Load()+sent.copied.Load() > files+copied+n
			})
			files, copied = sent.sendfile.Load()-files, sent.copied.Load()-copied
			if files < n-most || copied > most+1<<10 {
				t.Errorf("%d bytes by sendfile, %d copied, of %d", files, copied, n)
			}
		})
	}
}
