package node

import (
	"bytes"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/byterange"
)

// startSpoiledSite starts a site that sends other bytes, under the same ETag, while spoiled is set.
func startSpoiledSite(t *testing.T, size int) (s *fileSite, wrong []byte, spoiled *atomic.Bool) {
	s, spoiled = newFileSite(t, size), new(atomic.Bool)
	for _, b := range s.data {
		wrong = append(wrong, ^b)
	}
	s.serveWith(t, func(w http.ResponseWriter, r *http.Request) {
		if !spoiled.Load() {
			s.ServeHTTP(w, r)
			return
		}
		w.Header().Set("ETag", `"v1"`)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(wrong))
	})
	return s, wrong, spoiled
}

func TestBadResponseOfAFileServerDoesNotStay(t *testing.T) {
	t.Parallel()
	const size, half = 3 << 20, 3 << 19
	s, wrong, spoiled := startSpoiledSite(t, size)
	seed, a, b := startFileMesh(t, s, true)
	nodes := []*testNode{a, b, seed}
	secondReads := func() (sum int64) {
		for _, n := range nodes {
			sum += n.blobs.exchange.Status().OriginBytes["unverified"]
		}
		return sum
	}
	whole := func(t *testing.T, n *testNode, url string) []byte {
		_, body, err := n.getFile(t, http.MethodGet, url)
		if err != nil {
			t.Fatal(err)
		}
		return body
	}
	inRanges := func(t *testing.T, n *testNode, url string) (all []byte) {
		for off := int64(0); off < size; off += 1 << 20 {
			_, body, err := n.getFile(t, http.MethodGet, url, "Range", byterange.Request(off, 1<<20))
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, body...)
		}
		return all
	}
	for name, get := range map[string]func(*testing.T, *testNode, string) []byte{"whole": whole, "ranges": inRanges} {
		t.Run(name, func(t *testing.T) {
			url := s.URL + "/" + name
			spoiled.Store(true)
			if !bytes.Equal(get(t, a, url), wrong) {
				t.Fatal("the bad response has not arrived")
			}
			spoiled.Store(false)
			sent, explained, races := s.sent.Load(), secondReads(), watchRaces(a, b)
			for i, n := range []*testNode{b, a, b, a, seed} {
				if !bytes.Equal(get(t, n, url), s.data) {
					t.Errorf("later download %d is wrong", i+1)
				}
			}
			eventually(t, "the end of the seed's pull", func() bool { return len(seed.blobs.exchange.Status().Pulls) == 0 })
			if got := races.without(t, s.sent.Load()-sent, 2*size); got != 2*size {
				t.Errorf("the server has sent %d more bytes, want two reads that agree", got)
			}
			if got := secondReads() - explained + readInRaces(a, b); got < 2*size {
				t.Errorf("the metrics explain %d bytes", got)
			}
		})
	}

	t.Run("resumed", func(t *testing.T) {
		url := s.URL + "/resumed"
		spoiled.Store(true)
		first, err := http.Get(a.mirrorURL("/mesh/" + url))
		if err != nil {
			t.Fatal(err)
		}
		defer first.Body.Close()
		if _, err := io.Copy(io.Discard, first.Body); err != nil {
			t.Fatal(err)
		}
		spoiled.Store(false)
		for _, row := range []struct {
			name string
			node *testNode
			want []byte
		}{
			{"the host that has the read finishes it", a, wrong[half:]},
			{"another host starts over", b, s.data},
			{"that host, once it has a read", b, s.data},
			{"the first host, once two reads agree", a, s.data},
		} {
			_, body, err := row.node.getFile(t, http.MethodGet, url, "Range", byterange.Request(half, -1), "If-Range", first.Header.Get("ETag"))
			if err != nil || !bytes.Equal(body, row.want) {
				t.Errorf("%s: %d bytes, %v", row.name, len(body), err)
			}
		}
	})
}
