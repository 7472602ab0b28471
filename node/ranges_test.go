package node

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// scattered is a blob of 16 pieces in a registry, of which clients read a little here and there.
type scattered struct {
	reg  *origintest.Registry
	key  string
	path string
	data []byte
}

const (
	piece      = swarm.MinPieceSize
	rangeBytes = 3000
)

// everyOther are the pieces in which most tests read.
var everyOther = []int{1, 3, 5, 7, 9, 11}

func newScattered(t *testing.T) *scattered {
	s := &scattered{reg: origintest.Start(t), key: newKey(t)}
	s.path, s.data = pushRandom(t, s.reg, 16*piece, 1)
	return s
}

// launch starts a node that is alone, or else a mesh of n nodes.
func (s *scattered) launch(t *testing.T, n int) (nodes []*testNode) {
	for i := range n {
		c := testConfig(t, "")
		c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: s.reg.URL}}
		if n > 1 {
			c.P2P.MeshKey, c.Zone = s.key, "one"
		}
		if i > 0 {
			c.P2P.Bootstrap = []string{nodes[0].peerAddr(t)}
		}
		nodes = append(nodes, launch(t, c, nil))
	}
	for _, node := range nodes {
		eventually(t, "the nodes to know each other", func() bool { return n == 1 || node.zones() == fmt.Sprintf("map[one:%d]", n-1) })
	}
	return nodes
}

func rangeHeader(pieces []int) string {
	var list []string
	for _, i := range pieces {
		list = append(list, fmt.Sprintf("%d-%d", i*piece+7, i*piece+7+rangeBytes-1))
	}
	return "bytes=" + strings.Join(list, ",")
}

// read requests rangeBytes of each of these pieces at once, and checks the answer.
func (s *scattered) read(t *testing.T, n *testNode, pieces []int, header ...string) {
	t.Helper()
	status, body := fetchURL(t, n.mirrorURL(s.path), append(header, "Range", rangeHeader(pieces))...)
	if status != http.StatusPartialContent {
		t.Fatalf("status %d", status)
	}
	boundary, _, _ := bytes.Cut(bytes.TrimPrefix(body, []byte("--")), []byte("\r\n"))
	parts := multipart.NewReader(bytes.NewReader(body), string(boundary))
	for _, i := range pieces {
		got := body
		if len(pieces) > 1 {
			part, err := parts.NextPart()
			if err != nil {
				t.Fatal(err)
			}
			got, _ = io.ReadAll(part)
		}
		if !bytes.Equal(got, s.data[i*piece+7:][:rangeBytes]) {
			t.Fatalf("wrong bytes in piece %d", i)
		}
	}
}

// checkRead checks what a node has read from the registry: whole pieces, and ranges that it passed on.
func checkRead(t *testing.T, n *testNode, pieces, ranges int64) {
	t.Helper()
	eventually(t, "the rest of the pieces", func() bool { return n.blobs.exchange.Status().OriginBytes["first_copy"] >= pieces*piece })
	got := n.blobs.exchange.Status().OriginBytes
	if got["first_copy"] != pieces*piece || got[exchange.ReasonPassedOn] != ranges*rangeBytes {
		t.Errorf("read %v, want %d pieces and %d ranges", got, pieces, ranges)
	}
}

func TestOnlyScatteredRangesArePassedOn(t *testing.T) {
	s := newScattered(t)
	n := s.launch(t, 1)[0]
	s.read(t, n, everyOther)
	checkRead(t, n, 0, 6)
	if gets := s.reg.Sent(origintest.Blobs).Gets; gets != 1 {
		t.Errorf("%d requests to the registry", gets)
	}
	s.read(t, n, []int{1})
	s.read(t, n, []int{3, 5})
	eventually(t, "the rest of three pieces", func() bool { // a range does not wait for its whole piece
		pulls := n.blobs.exchange.Status().Pulls
		return len(pulls) == 1 && pulls[0].Have == 3*piece
	})
	s.read(t, n, []int{1, 3, 5, 7}) // most are here
	checkRead(t, n, 4, 6)
	s.read(t, n, []int{13, 11, 9}) // a server may sort these
	checkRead(t, n, 7, 6)
}

func TestScatteredRangesComeFromPeersThatHaveThem(t *testing.T) {
	s := newScattered(t)
	nodes := s.launch(t, 2)
	s.read(t, nodes[0], []int{15}) // the index: that is no reason to fetch other pieces
	s.read(t, nodes[1], everyOther)
	checkRead(t, nodes[1], 0, 6)

	s.path, s.data = pushRandom(t, s.reg, 16*piece, 2)
	if status, body := fetchURL(t, nodes[0].mirrorURL(s.path)); status != http.StatusOK || body == nil {
		t.Fatalf("status %d", status)
	}
	s.read(t, nodes[1], everyOther)
	checkRead(t, nodes[1], 0, 6)
}

func TestPrivateRangesNeedLogin(t *testing.T) {
	s := newScattered(t)
	s.reg.RequireLogin("a/", secret)
	n := s.launch(t, 1)[0]
	s.read(t, n, everyOther, "Authorization", secret)
	for _, auth := range []string{"", "Basic d3Jvbmc6d3Jvbmc="} {
		if status, _ := fetchURL(t, n.mirrorURL(s.path), "Authorization", auth, "Range", rangeHeader(everyOther)); status != http.StatusUnauthorized {
			t.Errorf("%q: status %d", auth, status)
		}
	}
	checkRead(t, n, 0, 6)
}

func TestRangesArriveIfRegistryFailsToSendSeveral(t *testing.T) {
	for name, hook := range map[string]origintest.Hook{
		"whole blob": origintest.NoRanges,
		"416":        origintest.Status(http.StatusRequestedRangeNotSatisfiable),
		"cut":        origintest.Cut(5 * rangeBytes / 2),
		"only the first": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			r.Header.Set("Range", rangeHeader(everyOther[:1]))
			next.ServeHTTP(w, r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScattered(t)
			s.reg.Intercept(origintest.Blobs, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if strings.Contains(r.Header.Get("Range"), ",") {
					hook(w, r, next)
					return
				}
				next.ServeHTTP(w, r)
			})
			s.read(t, s.launch(t, 1)[0], everyOther)
		})
	}
}

// The registry answers only when it has been asked for all pieces.
func TestPiecesOfOneRequestAreFetchedTogether(t *testing.T) {
	s := newScattered(t)
	pieces, all := []int{9, 7, 5, 3}, make(chan struct{})
	var asked atomic.Int64
	s.reg.Intercept(origintest.Blobs, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodGet && !strings.HasPrefix(r.Header.Get("Range"), fmt.Sprint("bytes=", pieces[0]*piece)) {
			if asked.Add(1) == int64(len(pieces)-1) {
				close(all)
			}
			select {
			case <-all:
			case <-r.Context().Done():
			}
		}
		next.ServeHTTP(w, r)
	})
	n := s.launch(t, 1)[0]
	s.read(t, n, pieces)
	checkRead(t, n, 4, 0)
}
