package clients

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// holdLayers returns the URL of a way to a registry on which requests for these layers wait until
// release is called.
func holdLayers(t *testing.T, registry string, layers []v1.Descriptor) (at string, release func()) {
	to, err := url.Parse(registry)
	harness.Must(t, err)
	next, released := httputil.NewSingleHostReverseProxy(to), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if slices.ContainsFunc(layers, func(l v1.Descriptor) bool { return l.Digest.String() == path.Base(r.URL.Path) }) {
			select {
			case <-released:
			case <-r.Context().Done():
				return
			}
		}
		next.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL, sync.OnceFunc(func() { close(released) })
}

// dockerd requests three layers at a time. While the registry holds these back, the node fetches
// the others.
func TestUpperLayersComeBeforeDockerAsks(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := harness.PrepareMesh(t)
	img := m.Registry.PushImage(t, "library/layers", 1, slices.Repeat([]int64{2 * harness.MiB}, 8)...)
	var release func()
	m.Origin, release = holdLayers(t, m.Origin, img.Manifest.Layers[:3])
	m.Start(t, harness.NodeIn("east"))
	n := m.Nodes[0]
	docker := harness.StartDocker(t, n.Mirror())
	var upper int64
	for _, l := range img.Manifest.Layers[3:] {
		upper += l.Size
	}

	var pulling sync.WaitGroup
	var pullErr error
	pulling.Go(func() { pullErr = docker.Pull(img) })
	defer pulling.Wait()
	defer release()
	n.WaitFor(t, "the upper layers", 2*time.Minute, func() error {
		if s := n.Status(t); s.BytesIn.Origin < upper || s.Pulls.N > 3 {
			return fmt.Errorf("%d of %d bytes, %d blobs on their way", s.BytesIn.Origin, upper, s.Pulls.N)
		}
		return nil
	})
	release()
	pulling.Wait()
	harness.Must(t, pullErr)

	m.CheckCopies(t, img.Size, 1)
	early, unused := n.Metric(t, "meshd_prefetched_bytes_total"), n.Metric(t, "meshd_prefetched_unused_bytes_total")
	if int64(early) != upper || unused != 0 {
		t.Errorf("%.0f bytes prefetched, %.0f of them unused; want %d and 0", early, unused, upper)
	}
	if in := n.Status(t).BytesIn; in.Disk != 0 {
		t.Errorf("bytes count as cached: %+v", in)
	}
	n.WaitFor(t, "the pull in the history, all from the registry", time.Minute, func() error {
		var past []struct {
			In testbed.Source `json:"bytes_in"`
		}
		err := harness.GetJSON("http://"+n.Admin()+"/v1/pulls/past", &past)
		var in testbed.Source
		for _, p := range past {
			in = in.Plus(p.In)
		}
		if in != (testbed.Source{Origin: img.Size}) {
			return errors.Join(err, fmt.Errorf("%+v, want %d bytes", in, img.Size))
		}
		return nil
	})
}
