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

func layer(registry, repository string, size int64) fetch.Request {
	return fetch.Request{Ref: oci.Ref{Registry: registry, Repository: repository}, Size: size}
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

// askMany adds n clients. Each blob is of another repository, unless r names one.
func askMany(t *testing.T, q *Queue, n int, r fetch.Request) (clients []*client) {
	for i := range n {
		r := r
		if r.Repository == "" {
			r.Repository = fmt.Sprint("image", i)
		}
		clients = append(clients, ask(t.Context(), q, fmt.Sprint(r, i), r, time.Hour))
	}
	return clients
}

func countBegun(clients []*client) int {
	return len(slices.DeleteFunc(slices.Clone(clients), func(c *client) bool { return !c.began.Load() }))
}

// flowing is the byte count of a fetch that makes progress.
func flowing() int64 { return time.Now().UnixNano() }

func TestOthersDoNotWaitForAFullShare(t *testing.T) {
	manifest := layer("a", "other", 0)
	manifest.Kind = fetch.Manifest
	for name, row := range map[string]struct {
		crowd, other fetch.Request
		begun        int
	}{
		"another registry":           {crowd: layer("a", "", 1), other: layer("b", "other", 1), begun: 32},
		"another repository":         {crowd: layer("a", "one", 1), other: layer("a", "other", 1), begun: 24},
		"a manifest":                 {crowd: layer("a", "", 1), other: manifest, begun: 32},
		"a small blob":               {crowd: layer("a", "", smallBytes), other: layer("a", "other", 1), begun: 32},
		"a medium blob among large":  {crowd: layer("a", "", largeBytes), other: layer("a", "other", smallBytes), begun: 16},
		"a small blob among unsized": {crowd: layer("a", "", -1), other: layer("a", "other", 1), begun: 32},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := New()
				if begun := countBegun(askMany(t, q, 100, row.crowd)); begun != row.begun || q.Waiting() != 100-begun {
					t.Errorf("%d blobs have begun and %d wait, want %d to begin", begun, q.Waiting(), row.begun)
				}
				if !ask(t.Context(), q, "other", row.other, time.Hour).began.Load() {
					t.Error("the other blob waits")
				}
			})
		})
	}
}

func TestEarlierImageGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		crowd := askMany(t, q, 100, layer("a", "", 1))
		next := ask(t.Context(), q, "next layer", crowd[0].request, time.Hour)
		crowd[0].leave()
		if !next.began.Load() || countBegun(crowd) != 32 {
			t.Error("the place did not go to the first image's next layer")
		}
	})
}

func TestRegistryWithFewestPlacesGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		first := askMany(t, q, 100, layer("a", "", 1))
		askMany(t, q, 100, layer("b", "", 1))
		third := ask(t.Context(), q, "third", layer("c", "x", 1), time.Hour)
		if third.began.Load() {
			t.Fatal("the lane has more places than its limit")
		}
		first[0].leave()
		if !third.began.Load() {
			t.Error("the third registry waits behind the two others")
		}
	})
}

func TestPlacesOfBlobsThatStandStillAreTaken(t *testing.T) {
	for name, row := range map[string]struct {
		oneFlows bool
		begun    int
	}{"all hang": {begun: 96}, "they take turns": {oneFlows: true, begun: 32}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := New()
				crowd := askMany(t, q, 100, layer("a", "", 1))
				if row.oneFlows {
					q.Started(crowd[0].name, flowing)
				}
				synctest.Sleep(stallTime + watchInterval)
				if begun := countBegun(crowd); begun != row.begun {
					t.Errorf("%d blobs have begun, want %d", begun, row.begun)
				}
			})
		})
	}
}

func TestWaitEnds(t *testing.T) {
	const maxWait = time.Minute
	for name, end := range map[string]func(q *Queue, holder, waiter *client){
		"the client would time out":     func(*Queue, *client, *client) { time.Sleep(time.Second) },
		"a peer has started the fetch":  func(q *Queue, _, waiter *client) { q.Started(waiter.name, flowing) },
		"a slow client's blob is there": func(q *Queue, holder, _ *client) { q.Ended(holder.name) },
		"another client has left":       func(_ *Queue, holder, _ *client) { holder.leave() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := New()
				crowd := askMany(t, q, 32, layer("a", "", 1))
				q.Started(crowd[1].name, flowing)
				waiter := ask(t.Context(), q, "waiter", layer("a", "late", 1), maxWait)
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

func TestImageWaitsItsFullTimeOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New()
		crowd := askMany(t, q, 32, layer("a", "", 1))
		q.Started(crowd[0].name, flowing)
		r := layer("a", "late", 1)
		r.Position = fetch.Position{Image: 1, Number: 1}
		ask(t.Context(), q, "first layer", r, time.Minute)
		synctest.Sleep(time.Minute)
		if !ask(t.Context(), q, "second layer", r, time.Minute).began.Load() {
			t.Error("the image waits again")
		}
		r.Position.Image++
		if ask(t.Context(), q, "layer of another image", r, time.Minute).began.Load() {
			t.Error("another image of the repository does not wait")
		}
	})
}

// Whatever clients and fetches do, no limit is exceeded, no place stays free while a blob may take it,
// and nothing is left at the end.
func TestLimitsHoldAndNoPlaceIsLost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			q := New()
			var clients []*client
			for range rapid.IntRange(1, 12).Draw(t, "steps") {
				registry := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "registry")
				repository := rapid.SampledFrom([]string{"x", "y", "z"}).Draw(t, "repository")
				r := layer(registry, repository, rapid.SampledFrom([]int64{1, largeBytes}).Draw(t, "size"))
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
				checkLanes(t, q)
			}
			for _, c := range clients {
				c.leave()
			}
			for _, l := range q.lanes {
				if l.taken != 0 || len(l.registries)+len(q.blobs) != 0 {
					t.Errorf("%d places, %d registries and %d blobs are left", l.taken, len(l.registries), len(q.blobs))
				}
			}
		})
	})
}

func checkLanes(t *rapid.T, q *Queue) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, l := range q.lanes {
		inLane := 0
		for _, r := range l.registries {
			inLane += len(r.running)
			inRepository := make(map[string]int)
			for _, b := range r.running {
				inRepository[b.repository]++
				if inRepository[b.repository] > l.places.repository || len(r.running) > l.places.registry {
					t.Fatalf("%s/%s has more than its share", r.name, b.repository)
				}
			}
			hasRoom := l.taken < l.places.all && len(r.running) < l.places.registry
			for _, b := range r.waiting {
				if hasRoom && inRepository[b.repository] < l.places.repository {
					t.Fatalf("a blob of %s/%s waits although a place is free", r.name, b.repository)
				}
			}
		}
		if inLane != l.taken || inLane > l.places.all {
			t.Fatalf("%d blobs run, and %d of %d places are taken", inLane, l.taken, l.places.all)
		}
	}
}
