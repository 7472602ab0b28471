package files

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/mirror/gateway"
)

const rightContent, wrongContent = "right bytes", "WRONG BYTES"

// fileServer sends rightContent.
type fileServer struct {
	url  string
	gets atomic.Int64
}

func startFileServer(t *testing.T) *fileServer {
	s := new(fileServer)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			s.gets.Add(1)
		}
		w.Header().Set("ETag", `"v"`)
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(rightContent))
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *fileServer) stat(t *testing.T, f *Files) *fileVersion {
	t.Helper()
	v, err := f.Stat(t.Context(), gateway.Request{URL: s.url})
	if err != nil {
		t.Fatal(err)
	}
	return v.(*fileVersion)
}

// seal does what a node does when it has fetched this content for a client.
func (s *fileServer) seal(t *testing.T, f *Files, content string) error {
	t.Helper()
	v := s.stat(t, f)
	f.retain(v.name, v.source)
	defer f.release(v.name)
	stored := io.NewSectionReader(strings.NewReader(content), 0, int64(len(content)))
	return f.sealRoot(t.Context(), v.name, sha256.Sum256([]byte(content)), stored)
}

func (s *fileServer) mustSeal(t *testing.T, f *Files, content string) {
	t.Helper()
	if err := s.seal(t, f, content); err != nil {
		t.Fatalf("%q is refused: %v", content, err)
	}
}

func TestOriginDecidesBetweenTwoContents(t *testing.T) {
	for _, row := range []struct {
		name, first, second string
		want                error
	}{
		{"the first response was bad", wrongContent, rightContent, nil},
		{"the second response was bad", rightContent, wrongContent, exchange.ErrSealed},
		{"a mix of both", wrongContent, rightContent[:6] + wrongContent[6:], exchange.ErrSealed},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := startFileServer(t)
			witness := newFiles(t, "")
			s.mustSeal(t, witness, row.first)
			if err := s.seal(t, newFiles(t, "", witness), row.second); !errors.Is(err, row.want) {
				t.Errorf("got %v, want %v", err, row.want)
			}
			s.mustSeal(t, newFiles(t, "", witness), rightContent)
			before := s.gets.Load()
			s.mustSeal(t, newFiles(t, "", witness), rightContent)
			if s.gets.Load() != before {
				t.Error("the origin is still asked after it has decided")
			}
		})
	}
}

func TestWitnessOfAnEarlierReleaseCannotRefuseTheRightContent(t *testing.T) {
	s := startFileServer(t)
	old := newFiles(t, "")
	old.stop()
	old.stop = ask.Serve(old.mesh.Host, Protocol, maxStreams, askTimeout, func(ctx context.Context, from peer.ID, rw io.ReadWriter) error {
		var raw strings.Builder
		var known struct{ Where, Seal, Root string } // as in 45fca8a1
		if err := readMessage(io.TeeReader(rw, &raw), &known); err != nil {
			return err
		}
		return old.serve(ctx, from, struct {
			io.Reader
			io.Writer
		}{strings.NewReader(raw.String()), rw})
	})
	s.mustSeal(t, old, wrongContent)
	s.mustSeal(t, newFiles(t, "", old), rightContent)
	s.mustSeal(t, newFiles(t, "", old), rightContent)
}

func TestNodeTakesBackOnlyTheRootThatItHasSealed(t *testing.T) {
	s := startFileServer(t)
	witness := newFiles(t, "")
	f := newFiles(t, "", witness)
	name := s.stat(t, f).name
	s.mustSeal(t, f, wrongContent)
	f.unseal(t.Context(), name)
	s.mustSeal(t, f, rightContent)
	if s.gets.Load() != 0 {
		t.Error("a root that was taken back has cost a second read")
	}

	// The client of a refused content fails in the same way, and must not take the right root back.
	_ = s.seal(t, f, wrongContent)
	f.unseal(t.Context(), name)
	if err := s.seal(t, newFiles(t, "", witness), wrongContent); !errors.Is(err, exchange.ErrSealed) {
		t.Errorf("the wrong content: got %v", err)
	}
}

func TestNoDownloadResumesAcrossTwoContents(t *testing.T) {
	s := startFileServer(t)
	witness := newFiles(t, "")
	f := newFiles(t, "", witness)
	s.mustSeal(t, witness, wrongContent)
	old := s.stat(t, f)
	rest, err := old.Open(t.Context(), 6, 5)
	if err != nil {
		t.Fatal(err)
	}
	defer rest.Close()

	s.mustSeal(t, f, rightContent)
	var got strings.Builder
	if err := rest.WriteRange(t.Context(), &got, 6, 5); !errors.Is(err, exchange.ErrSealed) || got.Len() > 0 {
		t.Errorf("a running download got %q, %v", got.String(), err)
	}
	tag := s.stat(t, f).Info().Tag
	if tag == old.Info().Tag || tag != s.stat(t, witness).Info().Tag {
		t.Errorf("the ETag was %q and is %q, want a new one that the witness has too", old.Info().Tag, tag)
	}
}
