package get

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/origin/file"
)

// A node cuts a response whose bytes prove wrong, and sends the right end to a client that resumes.
func TestResumedDownloadIsCheckedAgainstTheServersDigest(t *testing.T) {
	const right = "right bytes"
	client := file.New(file.Config{})
	defer client.Close()
	for start, wantCode := range map[string]int{"right": code(nil), "wrong": ExitDigest} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", `"v"`)
			w.Header().Set("X-Checksum-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(right))))
			w.Header().Set(gateway.DigestHeader, fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(right))))
			if r.Method == http.MethodGet && r.Header.Get("Range") == "" {
				w.Header().Set("Content-Length", fmt.Sprint(len(right)))
				fmt.Fprint(w, start)
				return
			}
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(right))
		}))
		defer s.Close()
		for _, source := range []Source{Direct{client}, Gateway{Addr: s.Listener.Addr().String(), HTTP: s.Client()}} {
			j, _ := newJob(t)
			j.Sources, j.File = []Source{source}, File{URL: s.URL + "/f"}
			err := j.Run(t.Context())
			got, _ := os.ReadFile(j.Target)
			if code(err) != wantCode || bytes.Equal(got, []byte(right)) != (err == nil) {
				t.Errorf("%s start from %s: got %q, %v", start, source, got, err)
			}
		}
	}
}
