package fetchqueue

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	"pgregory.net/rapid"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

// client is a request that has joined a queue.
type client struct {
	name    digest.Digest
	request fetch.Request
	cancel  func()
	began   atomic.Bool
	left    chan struct{}
}

// layer returns the request for a layer of the image with the given number.
func layer(registry string, image int) fetch.Request {
	return fetch.Request{Ref: oci.Ref{Registry: registry, Repository: "app"}, Position: fetch.Position{Image: uint32(image), Number: 1}}
}

// ask adds a client that holds its place until it leaves. It has to be called in a synctest bubble.
func ask(ctx context.Context, q *Queue, name string, r fetch.Request, maxWait time.Duration) *client {
	ctx, cancel := context.WithCancel(ctx)
	c := &client{name: digest.FromString(name), request: r, cancel: cancel, left: make(chan struct{})}
	go func() {
		defer close(c.left)
		leave := q.Wait(ctx, c.name, r, maxWait)
		c.began.Store(ctx.Err() == nil)
		<-ctx.Done()
		leave()
	}()
	synctest.Wait()
	return c
}

func (c *client) leave() {
	c.cancel()
	<-c.left
	synctest.Wait()
}

// askMany adds the clients of some images of registry "a", image by image.
func askMany(t *testing.T, q *Queue, images, layers int) (clients []*client) {
	for i := range images * layers {
		clients = append(clients, ask(t.Context(), q, fmt.Sprint(i), layer("a", i/layers), time.Hour))
	}
	return clients
}

func countBegun(clients []*client) int {
	return len(slices.DeleteFunc(slices.Clone(clients), func(c *client) bool { return !c.began.Load() }))
}

// Blobs that end soon run a few dozen at a time. Slow or hanging ones get one more place for each image.
func TestBoundOfABurst(t *testing.T) {
	for name, row := range map[string]struct{ images, layers, atOnce, later int }{
		"one image":        {images: 1, layers: 100, atOnce: imagePlaces, later: imagePlaces},
		"eight images":     {images: 8, layers: 8, atOnce: places, later: places + 4},
		"hundreds of them": {images: 200, layers: 4, atOnce: places, later: places + 192},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := New()
				crowd := askMany(t, q, row.images, row.layers)
				if begun := countBegun(crowd[:row.atOnce]); begun != row.atOnce || q.Waiting() != len(crowd)-begun {
					t.Errorf("%d of the first blobs have begun and %d wait, want %d to begin", begun, q.Waiting(), row.atOnce)
				}
				synctest.Sleep(6 * slowTime)
				if begun := countBegun(crowd); begun != row.later {
					t.Errorf("%d blobs have begun after a while, want %d", begun, row.later)
				}
			})
		})
	}
}

func TestOthersDoNotWaitForBlobsThatHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		askMany(t, q, 20, 20)
		if !ask(t.Context(), q, "of another registry", layer("b", 1), time.Hour).began.Load() {
			t.Error("another registry waits")
		}
		synctest.Sleep(slowTime)
		if !ask(t.Context(), q, "of another image", layer("a", 20), time.Hour).began.Load() {
			t.Error("another image waits")
		}
	})
}

func TestManifestsGoFirstAndThenEarlierImages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		crowd := askMany(t, q, 100, 1)
		next := ask(t.Context(), q, "next layer", crowd[0].request, time.Hour)
		manifest := ask(t.Context(), q, "manifest", fetch.Request{Kind: fetch.Manifest, Ref: crowd[0].request.Ref}, time.Hour)
		crowd[0].leave()
		if !manifest.began.Load() || next.began.Load() {
			t.Error("the first place did not go to the manifest")
		}
		crowd[1].leave()
		if !next.began.Load() || countBegun(crowd) != places {
			t.Error("the second place did not go to the first image's next layer")
		}
	})
}

func TestWaitEnds(t *testing.T) {
	const maxWait = time.Minute
	for name, end := range map[string]func(q *Queue, holder, waiter *client){
		"the client would time out":     func(*Queue, *client, *client) { time.Sleep(time.Second) },
		"a peer has started the fetch":  func(q *Queue, _, waiter *client) { q.Started(waiter.name) },
		"a slow client's blob is there": func(q *Queue, holder, _ *client) { q.Ended(holder.name) },
		"another client has left":       func(_ *Queue, holder, _ *client) { holder.leave() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := New()
				crowd := askMany(t, q, places, 1)
				waiter := ask(t.Context(), q, "waiter", crowd[1].request, maxWait)
				synctest.Sleep(maxWait - time.Second)
				if waiter.began.Load() {
					t.Fatal("the blob has begun without a place")
				}
				end(q, crowd[0], waiter)
				synctest.Wait()
				if !waiter.began.Load() {
					t.Error("the blob still waits")
				}
			})
		})
	}
}

func TestFetchWithoutClientsKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		crowd := askMany(t, q, places+1, 1)
		q.Started(crowd[0].name)
		crowd[0].leave()
		if q.Waiting() != 1 {
			t.Error("the place is free while the fetch goes on")
		}
		q.Ended(crowd[0].name)
		if q.Waiting() != 0 {
			t.Error("the place is still taken after the fetch")
		}
	})
}

func TestImageWaitsItsFullTimeOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		crowd := askMany(t, q, places, 1)
		ask(t.Context(), q, "second layer", crowd[0].request, time.Minute)
		synctest.Sleep(time.Minute)
		if !ask(t.Context(), q, "third layer", crowd[0].request, time.Minute).began.Load() {
			t.Error("the image waits again")
		}
		if ask(t.Context(), q, "layer of another image", crowd[1].request, time.Minute).began.Load() {
			t.Error("another image of the repository does not wait")
		}
	})
}

// Whatever clients and fetches do, the bound holds, no blob waits although it may start, and nothing is
// left at the end.
func TestBoundHoldsAndNoPlaceIsLost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			q := New()
			var clients []*client
			for range rapid.IntRange(1, 20).Draw(t, "steps") {
				r := layer(rapid.SampledFrom([]string{"a", "a", "b"}).Draw(t, "registry"), rapid.IntRange(0, 7).Draw(t, "image"))
				for i := range rapid.IntRange(0, 30).Draw(t, "blobs") { // later steps ask for the same blobs
					clients = append(clients, ask(context.Background(), q, fmt.Sprint(r, i), r, time.Hour))
				}
				for range min(rapid.IntRange(0, 10).Draw(t, "ends"), len(clients)) {
					c := rapid.SampledFrom(clients).Draw(t, "client")
					if rapid.Bool().Draw(t, "leaves") {
						c.leave()
					} else {
						q.Ended(c.name)
					}
				}
				synctest.Sleep(time.Duration(rapid.IntRange(0, 4).Draw(t, "pause")) * slowTime / 2)
				checkLines(t, q)
			}
			for _, c := range clients {
				c.leave()
			}
			if len(q.lines)+len(q.blobs) != 0 {
				t.Errorf("%d lines and %d blobs are left", len(q.lines), len(q.blobs))
			}
		})
	})
}

func checkLines(t *rapid.T, q *Queue) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.lines {
		ofImage := make(map[*image]int)
		recent := 0
		for _, b := range l.running {
			ofImage[b.image]++
			if time.Since(b.began) < slowTime {
				recent++
			}
			if ofImage[b.image] > imagePlaces {
				t.Fatal("an image has more than its share")
			}
		}
		if recent > places || len(l.running) > places+len(ofImage) {
			t.Fatalf("%d blobs of %d images run, and %d have just begun", len(l.running), len(ofImage), recent)
		}
		for _, b := range l.waiting {
			hasPlace := len(l.running) < places && ofImage[b.image] < imagePlaces
			if hasPlace || recent < places && ofImage[b.image] == 0 {
				t.Fatal("a blob waits although it may start")
			}
		}
	}
}
