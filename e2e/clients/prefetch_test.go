package clients

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// farRegistry is a way to a registry on which requests for blobs take a round trip, and some wait.
type farRegistry struct {
	url     string
	release func()       // lets the held requests go on
	waiting atomic.Int32 // requests for held layers that have not ended
	refused atomic.Int32
	asked   sync.Map // has the digests of all requested blobs
}

// heldWriter sends the first byte of a body, and calls hold before it sends the rest.
type heldWriter struct {
	http.ResponseWriter
	hold func()
}

func (w *heldWriter) Write(p []byte) (int, error) {
	if w.hold == nil || len(p) == 0 {
		return w.ResponseWriter.Write(p)
	}
	_, _ = w.ResponseWriter.Write(p[:1]) // the next Write fails too
	_ = http.NewResponseController(w.ResponseWriter).Flush()
	w.hold()
	w.hold = nil
	n, err := w.ResponseWriter.Write(p[1:])
	return n + 1, err
}

// startFarRegistry holds some layers back after their first byte. It sends so many of them at a time as
// there are places, and answers further requests with 429.
func startFarRegistry(t *testing.T, registry string, held []v1.Descriptor, places int32) *farRegistry {
	const roundTrip = 50 * time.Millisecond
	to, err := url.Parse(registry)
	harness.Must(t, err)
	next, released := httputil.NewSingleHostReverseProxy(to), make(chan struct{})
	far := &farRegistry{release: sync.OnceFunc(func() { close(released) })}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		far.asked.Store(path.Base(r.URL.Path), true)
		if slices.ContainsFunc(held, func(l v1.Descriptor) bool { return l.Digest.String() == path.Base(r.URL.Path) }) {
			if far.waiting.Add(1) > places {
				far.waiting.Add(-1)
				far.refused.Add(1)
				w.Header().Set("Retry-After", "3600")
				w.WriteHeader(http.StatusTooManyRequests)
				return
			}
			w = &heldWriter{w, func() {
				defer far.waiting.Add(-1)
				select {
				case <-released:
				case <-r.Context().Done():
				}
			}}
		}
		select {
		case <-time.After(roundTrip):
			next.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(server.Close)
	far.url = server.URL
	return far
}

// pullBehind lets dockerd pull in the background. finish releases the registry and waits for the pull.
//
// Callers use only Debian's dockerd, which requests the lowest layers first. Docker 29 requests
// layers in any order, so a test cannot know which of them are left to prefetch.
func pullBehind(t *testing.T, docker *harness.Docker, img *harness.Image, far *farRegistry) (finish func() error) {
	done := make(chan error, 1)
	go func() { done <- docker.Pull(img) }()
	finish = sync.OnceValue(func() error {
		far.release()
		return <-done
	})
	t.Cleanup(func() { _ = finish() })
	return finish
}

// awaitIdle waits until a node fetches nothing.
func awaitIdle(t *testing.T, n *harness.Node) {
	n.WaitFor(t, "the end of all pulls", time.Minute, func() error {
		if pulls := n.Status(t).Pulls.N; pulls > 0 {
			return fmt.Errorf("%d blobs on their way", pulls)
		}
		return nil
	})
}

const smallLayer = 4 << 10

// dockerd requests three layers at a time. While the registry holds these back, the node fetches the
// small ones above them, although its cache is full. It leaves the link to the client, so the large one
// has to wait.
func TestSmallUpperLayersComeBeforeDockerAsks(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := harness.PrepareMesh(t, "--cache-size", "14MiB")
	old := m.Registry.PushBlob(t, "library/old", 2, 5*harness.MiB)
	img := m.Registry.PushImage(t, "library/layers", 1, harness.MiB, harness.MiB, harness.MiB, smallLayer, 7*harness.MiB, smallLayer)
	far := startFarRegistry(t, m.Origin, img.Manifest.Layers[:3], math.MaxInt32)
	m.Origin = far.url
	n := m.StartStandalone(t)
	harness.Must(t, n.PullBlob(old))
	awaitIdle(t, n)
	upper := img.Manifest.Layers[3].Size + img.Manifest.Layers[5].Size

	finish := pullBehind(t, harness.StartDocker(t, n.Mirror()), img, far)
	n.WaitFor(t, "the small layers", 2*time.Minute, func() error {
		want := int64(len(old.Data)) + img.Manifest.Config.Size + upper
		if s := n.Status(t); s.BytesIn.Origin < want || s.Pulls.N > 3 {
			return fmt.Errorf("%d of %d bytes, %d blobs on their way", s.BytesIn.Origin, want, s.Pulls.N)
		}
		return nil
	})
	if got, want := n.Status(t).BytesIn.Origin-int64(len(old.Data)), img.Manifest.Config.Size+upper; got != want {
		t.Errorf("%d bytes came while the client waited, want %d", got, want)
	}
	harness.Must(t, finish())

	all := img.Size + int64(len(old.Data))
	m.CheckCopies(t, all, 1)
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
		if in != (testbed.Source{Origin: all}) {
			return errors.Join(err, fmt.Errorf("%+v, want %d bytes", in, all))
		}
		return nil
	})
}

// The registry takes as many layers at a time as dockerd requests, and tells further requests to come back
// in an hour. That must not hold up the pull, and the node does not try to prefetch again.
func TestPrefetchBacksOffAtParallelLimit(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := harness.PrepareMesh(t)
	sizes := slices.Repeat([]int64{smallLayer}, 8)
	first, second := m.Registry.PushImage(t, "library/first", 1, sizes...), m.Registry.PushImage(t, "library/second", 2, sizes...)
	far := startFarRegistry(t, m.Origin, first.Manifest.Layers, 3)
	m.Origin = far.url
	n := m.StartStandalone(t)
	docker := harness.StartDocker(t, n.Mirror())

	finish := pullBehind(t, docker, first, far)
	n.WaitFor(t, "the registry's limit", 2*time.Minute, func() error {
		if refused := far.refused.Load(); refused < 2 {
			return fmt.Errorf("%d refusals", refused)
		}
		return nil
	})
	harness.Must(t, finish())
	wanted := first.Size + pullLowerLayers(t, n, second)
	awaitIdle(t, n)
	m.CheckCopies(t, wanted, 1)
}

// pullLowerLayers gets the manifest of an image, its config and its first two layers, as a client does
// that has the others. It returns the size of these blobs.
func pullLowerLayers(t *testing.T, n *harness.Node, img *harness.Image) (size int64) {
	base := "http://" + n.Mirror() + "/v2/" + img.Repo
	_, err := harness.Fetch(t.Context(), base+"/manifests/"+img.Tag, img.Digest)
	harness.Must(t, err)
	for _, blob := range []v1.Descriptor{img.Manifest.Config, img.Manifest.Layers[0], img.Manifest.Layers[1]} {
		_, err := harness.Fetch(t.Context(), base+"/blobs/"+blob.Digest.String(), blob.Digest)
		harness.Must(t, err)
		size += blob.Size
	}
	return size
}

// A client wants only the lower layers of an image. When it has left, the seed gives up the
// small layer above them, and it has never asked for the large one.
func TestPrefetchEndsAtTheSeed(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := harness.PrepareMesh(t)
	img := m.Registry.PushImage(t, "library/rebased", 1, smallLayer, smallLayer, 20*harness.MiB, smallLayer)
	far := startFarRegistry(t, m.Origin, img.Manifest.Layers[3:], math.MaxInt32)
	m.Origin = far.url
	m.Start(t, harness.SeedIn("east"), harness.NodeIn("east"))
	seed, host := m.Nodes[0], m.Nodes[1]
	waitForSeed := func(what string, blobs int) {
		seed.WaitFor(t, what, time.Minute, func() error {
			if waiting, pulls := far.waiting.Load(), seed.Status(t).Pulls.N; waiting == 0 && blobs > 0 || pulls != blobs {
				return fmt.Errorf("%d requests at the registry, %d blobs on their way", waiting, pulls)
			}
			return nil
		})
	}
	pullLowerLayers(t, host, img)
	waitForSeed("the prefetch", 1)
	waitForSeed("the end of the prefetch", 0)
	if _, asked := far.asked.Load(img.Manifest.Layers[2].Digest.String()); asked {
		t.Error("the large layer was requested")
	}
}
