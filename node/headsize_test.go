package node

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"testing"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// TestHeadSizeIsAHint: a client gets the whole blob even if the response to HEAD had a wrong
// length, such as that of an error page.
func TestHeadSizeIsAHint(t *testing.T) {
	reg := origintest.Start(t)
	reg.RequireLogin("team/", secret)
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "good.test", URL: reg.URL}}
	n := launch(t, c, nil)
	for _, repository := range []string{"open/app", "team/app"} {
		for i, size := range []int{70, 1 << 20, 5_000_000} { // the blobs have 3 MB
			t.Run(fmt.Sprintf("%s %d", repository, size), func(t *testing.T) {
				data := bytes.Repeat([]byte{byte(i), 1, byte(len(repository))}, 1_000_000)
				d := reg.PushBlob(data)
				reg.Intercept(origintest.Blobs, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
					if r.Method == http.MethodHead {
						w.Header().Set("Content-Length", strconv.Itoa(size))
						return
					}
					next.ServeHTTP(w, r)
				})
				url := n.mirrorURL("/v2/" + repository + "/blobs/" + d.String() + "?ns=good.test")
				for range 2 {
					if status, body := fetchURL(t, url, "Authorization", secret); status != 200 || !bytes.Equal(body, data) {
						t.Errorf("%d, %d bytes: %.300s", status, len(body), body)
					}
				}
			})
		}
	}
}
