// Package worlds tests that a pull through meshd is never worse than the same pull without it. It
// draws a world from a seed, plays it with real nodes, and judges the record.
//
//	draw_test.go     what a world consists of, and how it is drawn
//	catalog_test.go  the images, in one real registry that all worlds share
//	sources_test.go  a world's registry, storage and mirror: proxies that count and make faults
//	client_test.go   the kinds of clients
//	play_test.go     starts the nodes, runs the steps and records what happens
//	oracle*_test.go  what must hold: for clients and nodes, for bytes from sources, for caches
package worlds

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	defaultWorlds = "40"
	worldsAtOnce  = 6 // a world waits most of the time
)

// TestWorlds plays MESHD_WORLDS worlds with consecutive seeds, of which the first is harness.Seed.
func TestWorlds(t *testing.T) {
	harness.SkipIfShort(t)
	count, err := strconv.ParseUint(cmp.Or(os.Getenv("MESHD_WORLDS"), defaultWorlds), 10, 64)
	harness.Must(t, err)
	first := harness.Seed(t)
	t.Logf("seeds %d to %d", first, first+count-1)
	harness.Meshd(t)
	harness.Crane(t)
	images := pushCatalog(t)

	var running sync.WaitGroup
	places := make(chan struct{}, worldsAtOnce)
	for seed := first; seed < first+count; seed++ {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			t.Run(fmt.Sprint(seed), func(t *testing.T) { testWorld(t, draw(seed), images, count == 1) })
		})
	}
	running.Wait()
}

// testWorld plays a world and reports its faults. With details it plays only once, and also shows
// the records and the logs of the nodes.
func testWorld(t *testing.T, w world, images *catalog, details bool) {
	playOnce := func() (faults []fault) {
		t.Run("play", func(t *testing.T) { // the nodes end with this test
			records := play(t, w, images)
			if t.Failed() {
				return
			}
			faults = judge(w, images, records)
			if details {
				t.Logf("\n%v\n%v", w, records)
			}
			if details && len(faults) > 0 {
				t.Fail()
			}
		})
		return faults
	}
	faults := playOnce()
	// A busy machine can cause a wait or a second read too, but hardly at the same step three times.
	for range 2 {
		if details || len(faults) == 0 || slices.ContainsFunc(faults, func(f fault) bool { return f.proof == certain }) {
			break
		}
		t.Logf("playing again, to see whether this repeats: %v", faults)
		again := playOnce()
		faults = slices.DeleteFunc(faults, func(f fault) bool {
			return !slices.ContainsFunc(again, func(g fault) bool { return g.step == f.step && g.kind == f.kind })
		})
	}
	if len(faults) == 0 && !t.Failed() {
		return
	}
	var report strings.Builder
	for _, f := range faults {
		fmt.Fprintln(&report, "FAULT in", f)
	}
	t.Errorf("\n%v\n%sreplay with: make worlds CHAOS_SEED=%d WORLDS=1", w, &report, w.seed)
}
