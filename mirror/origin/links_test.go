package origin

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// linkingRegistry redirects requests for blobs to a storage, by links with rising numbers.
type linkingRegistry struct {
	*Client
	links   atomic.Int64 // given out
	expired atomic.Int64 // links up to this number get the answer refusal
	refused atomic.Int64 // requests
	refusal http.HandlerFunc
}

func newLinkingRegistry(t *testing.T, storage string, refusal http.HandlerFunc) *linkingRegistry {
	f, reg := newMemNetwork(t), &linkingRegistry{refusal: refusal}
	serve := func(w http.ResponseWriter, r *http.Request) {
		n, _ := strconv.ParseInt(r.URL.Query().Get("geheim"), 10, 64)
		auth := r.Header.Get("Authorization")
		switch {
		case r.Host != "reg.test" && auth != "":
			t.Errorf("the storage got %q", auth)
		case r.Host == "reg.test" && auth != "Bearer ann", n == 0 && r.URL.Path != blobPath:
			ociError(w, http.StatusForbidden, "DENIED")
		case n == 0:
			redirectTo(fmt.Sprintf("%s/data?geheim=%d", storage, reg.links.Add(1)))(w, r)
		case n <= reg.expired.Load():
			reg.refused.Add(1)
			reg.refusal(w, r)
		default:
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
		}
	}
	f.serve("http://reg.test", "93.184.216.1", serve)
	f.serve("http://storage.test", "93.184.216.2", serve)
	reg.Client = f.client(plain())
	return reg
}

func annsRange() BlobRequest {
	r := wholeBlob()
	r.Offset, r.Length, r.Authorization = 13, 20, "Bearer ann"
	return r
}

// read reads a range n times, and checks how many links the registry has given out in all.
func (reg *linkingRegistry) read(t *testing.T, n int, wantLinks int64) {
	t.Helper()
	for range n {
		b, err := reg.Blob(t.Context(), annsRange())
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(b)
		if _ = b.Close(); err != nil || !bytes.Equal(got, content[13:33]) {
			t.Fatalf("%q, %v", got, err)
		}
	}
	if got := reg.links.Load(); got != wantLinks {
		t.Fatalf("%d redirects, want %d", got, wantLinks)
	}
}

func answerWith(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

func TestLinkIsUsedUntilItFails(t *testing.T) {
	for name, refusal := range map[string]http.HandlerFunc{
		"403": answerWith(403), "400": answerWith(400), "404": answerWith(404), "503": answerWith(503),
		"web page": func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>expired") },
		"other range": func(w http.ResponseWriter, r *http.Request) {
			r.Header.Set("Range", "bytes=0-1")
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
		},
		"redirect": redirectTo("/sign-in"),
		"silence":  func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"hang-up":  func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		for _, storage := range []string{"storage.test", "reg.test"} {
			t.Run(name+" from "+storage, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					reg := newLinkingRegistry(t, "http://"+storage, refusal)
					for n := range int64(2 * maxLinkMisses) {
						reg.expired.Store(n)
						reg.read(t, 3, n+1)
					}
				})
			})
		}
	}
}

func TestLinkIsDroppedAfterBrokenBody(t *testing.T) {
	reg := newLinkingRegistry(t, "http://storage.test", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Range", "bytes 13-32/1000")
		w.Header().Set("Content-Length", "20")
		w.WriteHeader(http.StatusPartialContent)
		_, _ = w.Write(content[13:20])
	})
	reg.read(t, 1, 1)
	reg.expired.Store(1)
	b, err := reg.Blob(t.Context(), annsRange())
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if _, err := io.ReadAll(b); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Fatal(err)
	}
	reg.read(t, 2, 2)
}

func TestLinksThatWorkOnceAreGivenUpForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := newLinkingRegistry(t, "http://storage.test", answerWith(403))
		for n := range int64(10) {
			reg.expired.Store(n)
			reg.read(t, 1, n+1)
		}
		if n := reg.refused.Load(); n != maxLinkMisses {
			t.Errorf("%d requests in vain", n)
		}
		time.Sleep(linkTTL)
		reg.read(t, 3, 11)
	})
}

func TestLinkIsNoPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reg := newLinkingRegistry(t, "http://storage.test", answerWith(403))
		reg.read(t, 2, 1)
		for name, change := range map[string]func(*BlobRequest){
			"anonymous":        func(r *BlobRequest) { r.Authorization = "" },
			"other login":      func(r *BlobRequest) { r.Authorization = "Bearer bob" },
			"other repository": func(r *BlobRequest) { r.Repository = "team/other" },
		} {
			r := annsRange()
			change(&r)
			if _, err := reg.Blob(t.Context(), r); !errors.Is(err, oci.ErrDenied) {
				t.Errorf("%s: %v", name, err)
			}
		}
		time.Sleep(sentTTL)
		reg.read(t, 1, 1)
		if reg.Sent(testRef, ourBlob, "Bearer ann") {
			t.Error("the storage's answer counts as the registry's")
		}
		time.Sleep(linkTTL)
		reg.read(t, 1, 2)

		reg.expired.Store(1000)
		if _, err := reg.Blob(t.Context(), annsRange()); err == nil || strings.Contains(err.Error(), "geheim") {
			t.Errorf("all links are refused: %v", err)
		}
	})
}
