package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

// fakePrefetcher notes prefetches. Each one runs until the test or its context ends it.
type fakePrefetcher struct {
	mu      sync.Mutex
	room    int64 // bytes
	begun   []fetch.Request
	running map[digest.Digest]chan error

	expedited []digest.Digest
}

func (f *fakePrefetcher) Expedite(_ oci.Ref, layer digest.Digest) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expedited = append(f.expedited, layer)
}

func (f *fakePrefetcher) HasRoom(wants []fetch.Request) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	left := f.room
	for _, w := range wants {
		left -= w.Size
	}
	return left >= 0
}

func (f *fakePrefetcher) Prefetch(ctx context.Context, want fetch.Request) func() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	result := make(chan error)
	f.begun, f.running[want.Digest] = append(f.begun, want), result
	return func() (err error) {
		select {
		case err = <-result:
		case <-ctx.Done():
			err = ctx.Err()
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.running, want.Digest)
		return err
	}
}

// prefetchWorld is a mirror that prefetches, in a synctest bubble. Tests name layers by numbers.
type prefetchWorld struct {
	*world
	t       *testing.T
	ahead   *fakePrefetcher
	repo    repository
	headers []string    // of the client
	sizes   map[int]int // of layers, if not layerSize
}

const (
	layerSize = 100
	roundTrip = 100 * time.Millisecond
)

func runPrefetchTest(t *testing.T, name string, test func(*prefetchWorld)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &prefetchWorld{world: newWorld(t, Config{}), t: t}
			w.ahead = &fakePrefetcher{room: 1 << 30, running: map[digest.Digest]chan error{}}
			w.repo = w.origin.repo("registry.test", "team/app")
			w.UsePrefetcher(w.ahead)
			test(w)
		})
	})
}

func (w *prefetchWorld) layerData(n int) []byte {
	data := make([]byte, cmp.Or(w.sizes[n], layerSize))
	copy(data, strconv.Itoa(n))
	return data
}

func (w *prefetchWorld) layerDigest(n int) digest.Digest { return digest.FromBytes(w.layerData(n)) }

func upTo(from, to int) (numbers []int) {
	for n := from; n <= to; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

// push adds an image. Its config is the tag. change may be nil.
func (w *prefetchWorld) push(tag string, layers []int, change func(*v1.Manifest)) {
	add := func(mediaType string, data []byte) v1.Descriptor {
		w.repo.add(data)
		d, _ := w.mesh.add(data)
		return v1.Descriptor{MediaType: mediaType, Digest: d, Size: int64(len(data))}
	}
	m := v1.Manifest{MediaType: v1.MediaTypeImageManifest, Config: add(v1.MediaTypeImageConfig, []byte(tag))}
	for _, n := range layers {
		m.Layers = append(m.Layers, add(v1.MediaTypeImageLayerGzip, w.layerData(n)))
	}
	if change != nil {
		change(&m)
	}
	data, _ := json.Marshal(m)
	w.repo.put(tag, v1.MediaTypeImageManifest, data)
}

// request sends a request of the client, and waits until the mirror has nothing more to do.
func (w *prefetchWorld) request(method, path string, headers ...string) int {
	defer synctest.Wait()
	return w.do(method, "/v2/registry.test/team/app/"+path, append(headers, w.headers...)...).Code
}

func (w *prefetchWorld) get(path string, headers ...string) {
	w.t.Helper()
	if status := w.request(http.MethodGet, path, headers...); status >= 300 {
		w.t.Fatalf("GET %s: status %d", path, status)
	}
}

// read pushes an image, and lets the client begin to pull it.
func (w *prefetchWorld) read(tag string, layers ...int) {
	w.t.Helper()
	w.push(tag, layers, nil)
	w.begin(tag)
}

// begin lets the client get the manifest of an image, and its config, which takes a round trip.
func (w *prefetchWorld) begin(tag string) {
	w.t.Helper()
	w.get("manifests/" + tag)
	w.getAfter(roundTrip, digest.FromString(tag))
}

// getAfter lets the client get a blob that the mesh needs some time for.
func (w *prefetchWorld) getAfter(wait time.Duration, d digest.Digest) {
	w.t.Helper()
	hold := make(chan struct{})
	w.mesh.blobs[d].hold = hold
	time.AfterFunc(wait, func() { close(hold) })
	w.get("blobs/" + d.String())
}

func (w *prefetchWorld) layerPath(n int) string { return "blobs/" + w.layerDigest(n).String() }

func (w *prefetchWorld) getLayers(layers ...int) {
	w.t.Helper()
	for _, n := range layers {
		w.get(w.layerPath(n))
	}
}

// hang begins a request for a layer that gets no answer. abort makes the client leave.
func (w *prefetchWorld) hang(layer int) (abort func()) {
	w.mesh.blobs[w.layerDigest(layer)].openHang = true
	ctx, cancel := context.WithCancel(w.t.Context())
	go func() {
		defer func() { _ = recover() }() // http.ErrAbortHandler
		w.doCtx(ctx, http.MethodGet, "/v2/registry.test/team/app/"+w.layerPath(layer))
	}()
	synctest.Wait()
	return func() { cancel(); synctest.Wait() }
}

// finish ends the prefetch of a layer.
func (w *prefetchWorld) finish(layer int, err error) {
	w.ahead.running[w.layerDigest(layer)] <- err
	synctest.Wait()
}

// wantBegun checks which layers were prefetched so far, and in which order.
func (w *prefetchWorld) wantBegun(layers ...int) {
	w.t.Helper()
	var got []int
	w.ahead.mu.Lock()
	defer w.ahead.mu.Unlock()
	for _, want := range w.ahead.begun {
		got = append(got, slices.IndexFunc(upTo(0, 30), func(n int) bool { return w.layerDigest(n) == want.Digest }))
	}
	if !slices.Equal(got, layers) {
		w.t.Errorf("prefetched layers %v, want %v", got, layers)
	}
}

func (w *prefetchWorld) wantRunning(n int) {
	w.t.Helper()
	synctest.Wait()
	w.ahead.mu.Lock()
	defer w.ahead.mu.Unlock()
	if got := len(w.ahead.running); got != n {
		w.t.Errorf("%d prefetches are running, want %d", got, n)
	}
}

func TestPrefetchFetchesTheLayersAbove(t *testing.T) {
	runPrefetchTest(t, "from the second layer on, lowest first, six at a time", func(w *prefetchWorld) {
		w.read("v1", upTo(1, 20)...)
		w.getLayers(1, 1)
		w.wantBegun()
		w.getLayers(2)
		w.wantBegun(upTo(3, 8)...)
		w.finish(7, nil)
		w.wantBegun(upTo(3, 9)...)
		w.wantRunning(maxPrefetches)
	})
	runPrefetchTest(t, "while the second layer is still awaited", func(w *prefetchWorld) {
		w.read("v1", 1, 2, 3)
		defer w.hang(1)()
		defer w.hang(2)()
		w.wantBegun(3)
	})
	runPrefetchTest(t, "not those that the client has skipped", func(w *prefetchWorld) {
		w.read("v1", upTo(1, 6)...)
		w.getLayers(4, 2)
		w.wantBegun(5, 6)
	})
	runPrefetchTest(t, "each once, and no foreign ones", func(w *prefetchWorld) {
		w.push("v1", []int{1, 2, 3, 4, 1, 5, 5, 6}, func(m *v1.Manifest) {
			m.Layers[2].URLs = []string{"https://elsewhere.test/layer"}
			m.Layers[3].MediaType = "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip"
		})
		w.begin("v1")
		w.getLayers(1, 2, 5)
		w.wantBegun(5, 6)
	})
	runPrefetchTest(t, "of Docker's images", func(w *prefetchWorld) {
		w.push("v1", upTo(1, 3), func(m *v1.Manifest) {
			m.Config.MediaType = "application/vnd.docker.container.image.v1+json"
			for i := range m.Layers {
				m.Layers[i].MediaType = "application/vnd.docker.image.rootfs.diff.tar.gzip"
			}
		})
		w.begin("v1")
		w.getLayers(1, 2)
		w.wantBegun(3)
	})
}

func TestNoPrefetchForOtherClients(t *testing.T) {
	for name, client := range map[string]func(*prefetchWorld){
		"HEAD of layers": func(w *prefetchWorld) {
			w.request(http.MethodHead, w.layerPath(1))
			w.request(http.MethodHead, w.layerPath(2))
		},
		"ranges": func(w *prefetchWorld) {
			w.get(w.layerPath(1), "Range", "bytes=0-")
			w.get(w.layerPath(2), "Range", "bytes=0-")
		},
		"a lazy puller that gets small layers whole": func(w *prefetchWorld) {
			w.get(w.layerPath(1), "Range", "bytes=0-9")
			w.getLayers(2, 3)
		},
		"another program has read the manifest": func(w *prefetchWorld) {
			w.headers = []string{"User-Agent", "curl/8"}
			w.getLayers(1, 2)
		},
		"the manifest was read long ago": func(w *prefetchWorld) {
			time.Sleep(prefetchIdle + time.Second)
			w.getLayers(1, 2)
		},
	} {
		runPrefetchTest(t, name, func(w *prefetchWorld) {
			w.read("v1", upTo(1, 5)...)
			client(w)
			w.wantBegun()
		})
	}
}

func TestNoPrefetchOfArtifacts(t *testing.T) {
	for name, change := range map[string]func(*v1.Manifest){
		"artifact type": func(m *v1.Manifest) { m.ArtifactType = "application/vnd.example" },
		"other config":  func(m *v1.Manifest) { m.Config.MediaType = v1.MediaTypeEmptyJSON },
		"nydus":         func(m *v1.Manifest) { m.Layers[0].MediaType = "application/vnd.oci.image.layer.nydus.blob.v1" },
		"unknown size":  func(m *v1.Manifest) { m.Layers[3].Size = 0 },
	} {
		runPrefetchTest(t, name, func(w *prefetchWorld) {
			w.push("v1", upTo(1, 5), change)
			w.begin("v1")
			w.getLayers(1, 2, 3)
			w.wantBegun()
		})
	}
}

func TestPrefetchStopsWhenTheClientLeaves(t *testing.T) {
	for name, leave := range map[string]func(*prefetchWorld){
		"it aborts": func(w *prefetchWorld) { w.hang(3)() },
		"its request fails": func(w *prefetchWorld) {
			w.mesh.blobs[w.layerDigest(3)].openErr = oci.ErrCorrupt
			w.request(http.MethodGet, w.layerPath(3))
		},
		"it asks for nothing more": func(w *prefetchWorld) {
			time.Sleep(prefetchIdle - time.Second)
			w.wantRunning(maxPrefetches)
			time.Sleep(2 * time.Second)
		},
		"not while it waits for a layer": func(w *prefetchWorld) {
			abort := w.hang(3)
			time.Sleep(prefetchIdle + time.Second)
			w.wantRunning(maxPrefetches)
			abort()
		},
		"the mirror closes": func(w *prefetchWorld) { _ = w.Mirror.Close() },
	} {
		runPrefetchTest(t, name, func(w *prefetchWorld) {
			w.read("v1", upTo(1, 20)...)
			w.getLayers(1, 2)
			leave(w)
			w.wantRunning(0)
			w.wantBegun(upTo(3, 8)...)
		})
	}
}

func TestPrefetchFollowsTheAccessRules(t *testing.T) {
	const login = "Basic Z29vZDpnb29k"
	for name, required := range map[string]string{"a private layer with the client's login": login, "a public layer without it": ""} {
		runPrefetchTest(t, name, func(w *prefetchWorld) {
			w.repo.login(required)
			w.headers = []string{"Authorization", login}
			w.read("v1", 1, 2, 3)
			w.getLayers(1, 2, 3)
			w.wantBegun(3)
			if got, own := w.ahead.begun[0], w.mesh.wants[3]; !reflect.DeepEqual(got, own) || got.Authorization != required {
				w.t.Errorf("prefetched %+v, and the client's request wants %+v", got, own)
			}
		})
	}
	runPrefetchTest(t, "nothing for a client without the login", func(w *prefetchWorld) {
		w.repo.login(login)
		w.headers = []string{"Authorization", login}
		w.read("v1", 1, 2, 3)
		w.headers = nil
		w.request(http.MethodGet, w.layerPath(1))
		w.request(http.MethodGet, w.layerPath(2))
		w.wantBegun()
	})
	runPrefetchTest(t, "expired grants wait for the client's next request", func(w *prefetchWorld) {
		w.read("v1", upTo(1, 15)...)
		w.getLayers(1, 2)
		w.prefetcher.mu.Lock()
		w.prefetcher.pulls[0].lookahead.roundTrip = time.Hour // no prefetch is late
		w.prefetcher.mu.Unlock()
		for range 9 { // the client stays, as if it waited for a large layer
			time.Sleep(w.cfg.GrantTTL / 8)
			w.prefetcher.mu.Lock()
			w.prefetcher.pulls[0].touch()
			w.prefetcher.mu.Unlock()
		}
		manifests, blobs := w.origin.asked()
		w.finish(3, nil)
		w.wantBegun(upTo(3, 8)...)
		if m, b := w.origin.asked(); m != manifests || b != blobs {
			w.t.Error("a prefetch has asked the registry for permission")
		}
		w.getLayers(3)
		w.wantBegun(upTo(3, 9)...)
	})
}

func TestPrefetchMakesNothingWorse(t *testing.T) {
	for room, begun := range map[int64][]int{4*layerSize - 1: nil, 4 * layerSize: {4, 5}} {
		runPrefetchTest(t, "room for "+itoa(int(room))+" bytes", func(w *prefetchWorld) {
			w.ahead.room = room
			w.read("v1", upTo(1, 5)...)
			w.getLayers(2, 3)
			w.wantBegun(begun...)
		})
	}
	runPrefetchTest(t, "after a failure the client is served, and no other prefetch begins", func(w *prefetchWorld) {
		w.read("v1", upTo(1, 20)...)
		w.getLayers(1, 2)
		w.finish(3, errors.New("registry unavailable"))
		w.getLayers(3, 4)
		w.wantBegun(upTo(3, 8)...)
	})
}

func TestPrefetchTakesOnlyAnIdleLine(t *testing.T) {
	const kB = 1000
	for name, row := range map[string]struct {
		config, layers time.Duration // how long the config and each of the first two layers take
		sizes          []int
		begun          []int
	}{
		"round trips are the limit":     {roundTrip, roundTrip, []int{100 * kB, 100 * kB, 300 * kB, 300 * kB, 300 * kB}, []int{3, 4}},
		"a large layer is left out":     {roundTrip, roundTrip, []int{100 * kB, 100 * kB, 700 * kB, 300 * kB}, []int{4}},
		"a full link":                   {roundTrip, 3 * roundTrip, []int{100 * kB, 100 * kB, 100 * kB, kB}, []int{4}},
		"lower layers from a neighbour": {roundTrip, time.Millisecond, []int{100 * kB, 100 * kB, 100 * kB, kB}, []int{4}},
		"a registry nearby":             {time.Millisecond, time.Millisecond, []int{kB, kB, kB}, nil},
		"never more than maxAhead":      {roundTrip, roundTrip, []int{4000 * kB, kB, maxAhead + 1}, nil},
	} {
		runPrefetchTest(t, name, func(w *prefetchWorld) {
			w.sizes = map[int]int{}
			for i, size := range row.sizes {
				w.sizes[i+1] = size
			}
			w.push("v1", upTo(1, len(row.sizes)), nil)
			w.get("manifests/v1")
			w.getAfter(row.config, digest.FromString("v1"))
			w.getAfter(row.layers, w.layerDigest(1))
			w.getAfter(row.layers, w.layerDigest(2))
			w.wantBegun(row.begun...)
		})
	}
	runPrefetchTest(t, "the client's requests make room for the next layer", func(w *prefetchWorld) {
		w.sizes = map[int]int{3: minAhead, 4: minAhead}
		w.read("v1", upTo(1, 4)...)
		w.getLayers(1, 2)
		w.finish(3, nil)
		w.wantBegun(3)
		w.getLayers(3)
		w.wantBegun(3, 4)
	})
	runPrefetchTest(t, "a slow prefetch is the last", func(w *prefetchWorld) {
		w.read("v1", upTo(1, 20)...)
		w.getLayers(1, 2)
		time.Sleep(4 * roundTrip)
		w.finish(3, nil)
		w.getLayers(3, 4)
		w.wantBegun(upTo(3, 8)...)
	})
}

func TestPrefetchTellsImagesWithSharedLayersApart(t *testing.T) {
	both := func(w *prefetchWorld) {
		w.read("v1", 1, 2, 3, 10, 11)
		w.read("v2", 1, 2, 3, 20, 21)
	}
	runPrefetchTest(t, "by a layer", func(w *prefetchWorld) {
		both(w)
		w.getLayers(1, 2)
		if len(w.ahead.running) != 1 || w.ahead.running[w.layerDigest(3)] == nil {
			w.t.Errorf("prefetched %v, want only the shared layer", w.ahead.begun)
		}
		w.ahead.begun = nil
		w.getLayers(3, 10)
		w.wantBegun(11)
	})
	runPrefetchTest(t, "by the config", func(w *prefetchWorld) {
		w.push("v2", []int{1, 2, 3, 20, 21}, nil)
		w.get("manifests/v2")
		w.read("v1", 1, 2, 3, 10, 11)
		w.getLayers(2, 3)
		w.wantBegun(10, 11)
	})
	runPrefetchTest(t, "not if the client has both configs", func(w *prefetchWorld) {
		both(w)
		w.getLayers(2, 3)
		w.wantBegun()
	})
	runPrefetchTest(t, "by the client", func(w *prefetchWorld) {
		w.read("v1", 1, 2, 10)
		w.headers = []string{"User-Agent", "docker/28"}
		w.read("v2", 1, 2, 20)
		w.getLayers(1, 2)
		w.wantBegun(20)
	})
}

func TestRememberedManifestsAreBounded(t *testing.T) {
	runPrefetchTest(t, "in number, size and time", func(w *prefetchWorld) {
		w.push("v1", upTo(0, oci.MaxLayers), nil)
		for i := range maxImagePulls + 1 {
			w.get("manifests/v1", "User-Agent", itoa(i))
		}
		w.prefetcher.mu.Lock()
		if pulls := w.prefetcher.pulls; len(pulls) != maxImagePulls || len(pulls[0].layers) != oci.MaxLayers {
			w.t.Errorf("%d manifests with %d layers", len(pulls), len(pulls[0].layers))
		}
		w.prefetcher.mu.Unlock()
		time.Sleep(prefetchIdle)
		synctest.Wait()
		if n := len(w.prefetcher.pulls); n != 0 {
			w.t.Errorf("%d manifests after their clients have left", n)
		}
	})
}
