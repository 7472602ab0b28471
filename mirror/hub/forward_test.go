package hub

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// What the mesh does not serve reaches the client as the hub has sent it.
func TestOtherAnswersPassUnchanged(t *testing.T) {
	for _, row := range []struct {
		name, method, path string
		status             int
	}{
		{"token for an upload", "GET", "/api/models/org/m/xet-write-token/main", 200},
		{"token for a download", "GET", "/api/models/org/m/xet-read-token/main", 200},
		{"file of a bucket", "HEAD", "/buckets/org/b/resolve/dir/x", 200},
		{"list of a bucket", "GET", "/api/buckets/org/b/tree", 200},
		{"commit that fails", "POST", "/api/models/org/m/commit/main", 500},
		{"too many searches", "GET", "/api/models?search=a", 429},
		{"git without a login", "GET", "/org/m/info/refs", 401},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := newSite(t, mirror.Config{})
			const text = `[{"type":"file","xetHash":"abc"}]`
			sent := http.Header{
				"X-Xet-Cas-Url": {"https://cas.example"}, "X-Xet-Access-Token": {"short-lived"}, "X-Xet-Hash": {"abc"},
				"Link":             {"<" + s.URL + `/api/token?a=1,2>; rel="xet-auth"`, `<https://cas.example/x>; rel="other"`},
				"Www-Authenticate": {`Basic realm="git"`}, "X-Error-Code": nil, "Location": nil,
			}
			s.Front = func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
				for name, values := range sent {
					w.Header()[name] = values
				}
				w.WriteHeader(row.status)
				_, _ = io.WriteString(w, text)
			}
			resp, body := s.do(row.method, row.path, "", "User-Agent", "hf_hub/0.36.0")
			if resp.StatusCode != row.status || body != text && row.method != http.MethodHead {
				t.Errorf("%d %s", resp.StatusCode, body)
			}
			for name, want := range sent {
				if got := resp.Header[name]; !slices.Equal(got, want) {
					t.Errorf("%s is %q, want %q", name, got, want)
				}
			}
		})
	}
}

// If the mesh does not deliver a file, the client gets the hub's headers, and no others.
func TestUndeliveredFileKeepsOfferOfXet(t *testing.T) {
	s := newSite(t, mirror.Config{})
	s.files.fails = errors.New("no room")
	s.Add("models/org/m", hubtest.Repository{})
	commit := s.Commit("models/org/m", "main", map[string][]byte{"x": large})
	resp, _ := s.do(http.MethodHead, "/org/m/resolve/"+commit+"/x", "")
	if h := resp.Header; h.Get("X-Xet-Hash") == "" || h.Get("Link") == "" || len(h["X-Linked-Size"]) != 1 {
		t.Errorf("%d %v", resp.StatusCode, h)
	}
}

// A whole file that the hub sends past the mesh completes only if it matches its digest.
func TestForwardedFileIsVerified(t *testing.T) {
	flip := func(data []byte) []byte { return append([]byte{^data[0]}, data[1:]...) }
	const usual, cached = "/org/m/resolve/COMMIT/x", "/api/resolve-cache/models/org/m/COMMIT/x"
	for name, row := range map[string]struct {
		path, ranges string
		file, sent   []byte
		completes    bool
	}{
		"right small file":      {cached, "", small, small, true},
		"right large file":      {usual, "", large, large, true},
		"a part":                {usual, "bytes=1-", large, large, true},
		"wrong small file":      {usual, "", small, flip(small), false},
		"wrong large file":      {usual, "", large, flip(large), false},
		"after a redirect":      {cached, "", small, flip(small), false},
		"range of all bytes":    {usual, "bytes=0-", large, flip(large), false},
		"shorter than the file": {usual, "", large, large[:2000], false},
		"longer than the file":  {usual, "", large[:2000], large, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, mirror.Config{})
			s.files.fails = errors.New("no room")
			s.Front = func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/x") {
					http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(row.sent))
					return
				}
				next.ServeHTTP(w, r)
			}
			s.Add("models/org/m", hubtest.Repository{})
			commit := s.Commit("models/org/m", "main", map[string][]byte{"x": row.file})
			if _, err := lookUp(t, s.handler(), ""); err != nil {
				t.Fatal(err)
			}
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.front.URL+Prefix+strings.Replace(row.path, "COMMIT", commit, 1), nil)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Range", row.ranges)
			resp, err := http.DefaultClient.Do(req)
			if err == nil {
				defer resp.Body.Close()
				_, err = io.ReadAll(resp.Body)
			}
			if completes := err == nil && resp.StatusCode < 300; completes != row.completes {
				t.Errorf("the response completes: %v (%v)", completes, err)
			}
		})
	}
}
