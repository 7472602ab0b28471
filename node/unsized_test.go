package node

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// If a registry sends a blob slowly and without its length, only one node reads it from there. The
// other nodes wait for that node, even if they ask for the blob later.
func TestBlobWithoutLengthIsReadOnce(t *testing.T) {
	t.Parallel()
	for _, seeds := range []int{0, 1, 2} {
		t.Run(fmt.Sprint(seeds, " seeds"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const size, takes = 2 << 20, 100 * time.Second
				o := newPacedRegistry(size, 3)
				o.rate = size / int64(takes/time.Second)
				o.Intercept(origintest.Blobs, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
					r.Header.Del("Range")
					origintest.EditHeader(func(h http.Header) { h.Del("Content-Length") })(w, r, next)
				})
				d := o.blob
				nodes, stop := startCrowd(t, 9, 2, seeds, o)
				defer stop()
				time.Sleep(40 * time.Second)
				var pulls errgroup.Group
				for i, c := range nodes {
					pulls.Go(func() error {
						if i%3 == 2 {
							time.Sleep(time.Duration(i) * takes / 10)
						}
						if err := c.pull(d); err != nil {
							return fmt.Errorf("node %d: %w", i, err)
						}
						return nil
					})
				}
				if err := pulls.Wait(); err != nil {
					t.Error(err)
				}
				if got := fmt.Sprintf("%.4f", float64(o.sent.Load())/size); got != "1.0000" {
					t.Errorf("the origin sent %s copies", got)
				}
			})
		})
	}
}
