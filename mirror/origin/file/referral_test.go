package file

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// TestPartsFollowOneRedirect: reading a file in parts asks the server that redirects only once, and
// again when the other one refuses because the signature has expired.
func TestPartsFollowOneRedirect(t *testing.T) {
	var asked, uses atomic.Int64
	storage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the storage got the token")
		}
		if uses.Add(-1) < 0 {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("0123456789"))
	}))
	defer storage.Close()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		uses.Store(3)
		http.Redirect(w, r, storage.URL+"/x?signature=y", http.StatusFound)
	}))
	defer server.Close()
	c := New(Config{})
	defer c.Close()
	r, err := Parse(server.URL+"/file", http.Header{"Authorization": {"Bearer x"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range int64(8) {
		b, err := c.Read(t.Context(), r, Version{Size: 10}, i, 1)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(b); err != nil || string(got) != "0123456789"[i:i+1] {
			t.Errorf("byte %d: %q, %v", i, got, err)
		}
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}
	if n := asked.Load(); n != 3 {
		t.Errorf("%d requests to the server that redirects, want 3", n)
	}
}
