//go:build linux

// Package worlds tests that a pull through meshd is never worse than the same pull without it. It
// draws a world from a seed, plays it with real nodes, and judges the record.
//
//	draw*_test.go     what a world consists of, and how it is drawn
//	catalog_test.go   the content, in a real registry, a hub and a file server that all worlds share
//	sources*_test.go  a world's own servers: proxies that count and make faults
//	client*_test.go   the kinds of clients
//	disk_test.go      a disk that another program fills
//	play_test.go      starts the nodes, runs the steps and records what happens
//	oracle*_test.go   what must hold: for clients and nodes, for bytes from sources, for caches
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

const worldsAtOnce = 6 // a world waits most of the time

// contentSeeds give short worlds with models, files and signed links. In the first, the hub sends
// wrong bytes for the rest of a file that was evicted during a read. In the last two, a node evicts
// wrong bytes of a file without a digest, and then gets the right ones.
var contentSeeds = []uint64{1941, 1431, 1466, 2847, 7020, 7032}

// sampleSeeds are those of the fixed seeds that `make test` plays. Their worlds are short, and need
// no root.
var sampleSeeds = []uint64{1, 2, 1466}

// seedsToPlay returns MESHD_WORLDS consecutive seeds, of which the first is harness.Seed. Without
// that variable it returns imageSeeds of them and contentSeeds, but not sampleSeeds.
func seedsToPlay(t *testing.T) (seeds []uint64) {
	asked := os.Getenv("MESHD_WORLDS")
	count, err := strconv.ParseUint(cmp.Or(asked, fmt.Sprint(imageSeeds)), 10, 64)
	harness.Must(t, err)
	first := harness.Seed(t)
	t.Logf("seeds %d to %d", first, first+count-1)
	for i := range count {
		seeds = append(seeds, first+i)
	}
	if asked == "" {
		seeds = append(seeds, contentSeeds...)
		seeds = slices.DeleteFunc(seeds, func(seed uint64) bool { return slices.Contains(sampleSeeds, seed) })
	}
	return seeds
}

// A change of the draw gives these seeds other worlds. Then others may have to be chosen.
func TestContentSeedsCoverEachKind(t *testing.T) {
	pulled := map[string]bool{}
	for _, seed := range contentSeeds {
		w := draw(seed)
		for _, s := range w.steps {
			for _, p := range s.pulls {
				c := w.content[p.repo]
				kind := string(c.kind)
				note := func(applies bool, how string) { pulled[kind+how] = pulled[kind+how] || applies }
				note(p.client == whole, ", whole")
				note(p.client.readsRanges(), ", ranges")
				note(p.client == stranger, ", stranger")
				note(c.digest, ", digest")
				note(c.lacksDigest(), ", no digest")
				note(p.fillsDisk() && s.bad != noBadResponse, ", disk fills up")
			}
		}
	}
	for _, want := range []string{
		"model, whole", "model, ranges", "model, stranger", "model, disk fills up",
		"plain file, whole", "plain file, ranges", "plain file, stranger", "plain file, digest", "plain file, no digest",
		"signed link, whole", "signed link, ranges", "signed link, stranger",
	} {
		if !pulled[want] {
			t.Errorf("no world has: %s", want)
		}
	}
}

func TestSampleOfWorlds(t *testing.T) { testWorlds(t, sampleSeeds, harness.StartBuiltRegistry) }

func TestWorlds(t *testing.T) { testWorlds(t, seedsToPlay(t), harness.StartRegistry) }

func testWorlds(t *testing.T, seeds []uint64, startRegistry registryStarter) {
	harness.SkipIfShort(t)
	harness.Meshd(t)
	harness.Crane(t)
	images := pushCatalog(t, startRegistry)

	var running sync.WaitGroup
	places := make(chan struct{}, worldsAtOnce)
	for _, seed := range seeds {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			t.Run(fmt.Sprint(seed), func(t *testing.T) { testWorld(t, draw(seed), images, len(seeds) == 1) })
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
