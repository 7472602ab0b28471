//go:build linux

package chaos

import (
	"errors"
	"slices"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// story is a kind of episode.
type story struct {
	name string
	// begin starts the outage and the victims, and returns when the fault has taken hold.
	begin  func(*episode)
	chores []chore // that the operator does in each such episode
}

var stories = []story{
	{name: "slow", begin: beginSlow},
	{name: "hangs", begin: beginSilence(hangs)},
	{name: "stalls", begin: beginSilence(stalls)},
	{name: "away", begin: beginSilence(holdsAll)},
	{name: "missing", begin: beginMissing},
	{name: "hundred", begin: beginHundred},
	{name: "giant", begin: beginGiant},
	{name: "late-manifests", begin: beginManifests(delaysManifests), chores: []chore{cancelPreheat, unkeep, outlastTimeout}},
	{name: "no-manifests", begin: beginManifests(holdsManifests), chores: []chore{cancelPreheat, outlastTimeout}},
	{name: "damaged", begin: beginDamaged},
}

// beginSlow makes all content of an origin trickle.
func beginSlow(e *episode) {
	e.beginOutage(oneOf(e.rng, e.origins()), &outage{symptom: trickles, rate: trickleRate})
	orders, other := e.hit.orders(e.faulty), oneOf(e.rng, e.mesh.Nodes)
	for _, o := range orders {
		e.addPatientVictim(e.host, o)
		e.addPatientVictim(other, o)
	}
	e.awaitHits(len(orders))
}

// beginSilence makes an origin fall silent in one of several ways.
func beginSilence(how symptom) func(*episode) {
	return func(e *episode) {
		e.beginOutage(oneOf(e.rng, e.origins()), &outage{symptom: how})
		orders, other := e.hit.orders(e.faulty), oneOf(e.rng, e.mesh.Nodes)
		for _, o := range orders {
			e.addVictim(e.host, o)
			e.addVictim(other, o)
		}
		e.awaitHits(len(orders))
	}
}

// beginMissing makes an origin lose the content of a dozen images or models that a host asks for.
func beginMissing(e *episode) {
	at := oneOf(e.rng, e.origins())
	out := &outage{symptom: lacks}
	if e.registryOf(at) != nil {
		out.only = e.hit.prefix
	}
	e.beginOutage(at, out)
	var tries []<-chan error
	for range 12 {
		tries = append(tries, e.addVictim(e.host, e.hit.orders(at)[0]))
	}
	for _, first := range tries {
		if err := <-first; !errors.Is(err, errNotFound) {
			e.errorf("the origin answers 404, and the client got: %v", err)
		}
	}
}

// beginHundred makes the hundred layers of an image trickle to the seed and a host.
func beginHundred(e *episode) {
	g := oneOf(e.rng, e.registries[:])
	e.beginOutage(&g.origin, &outage{symptom: trickles, rate: trickleRate, only: e.hit.prefix})
	o := imageOrder(e.hit.image(g, slices.Repeat([]int64{harness.MiB}, 100)...))
	e.addPatientVictim(e.seedNode, o)
	e.addPatientVictim(e.host, o)
	e.awaitCrowd(100)
}

// beginGiant makes ranges in a dozen pieces of 8 MiB trickle to a host.
func beginGiant(e *episode) {
	const ranges = 12
	e.host = e.hosts[0] // always the same: it reserves disk space for the whole blob
	e.beginOutage(&e.registries[0].origin, &outage{symptom: trickles, rate: trickleRate, only: "/giant/"})
	spans := e.hit.spans(giant, ranges)
	spans[0].off += swarm.MaxPieceSize - spans[0].off%swarm.MaxPieceSize - spans[0].n/2 // in two pieces
	for _, s := range spans[2:] {
		e.addPatientVictim(e.host, rangeOrder(e.giant, s))
	}
	e.addPatientVictim(e.host, rangeOrder(e.giant, spans[:2]...))
	e.awaitCrowd(ranges - 1)
}

// awaitCrowd waits until the outage has hit n requests, or until no more come: a node may let some
// of them wait. If it returns too early, the episode is only easier.
func (e *episode) awaitCrowd(n int64) {
	e.awaitHits(1)
	hits, since := int64(0), time.Now()
	e.await("the last request", func() bool {
		if now := e.outage.hits.Load(); now > hits {
			hits, since = now, time.Now()
		}
		return hits >= n || time.Since(since) > time.Second
	})
}

// beginManifests makes a registry slow with manifests. The operator is the main victim.
func beginManifests(how symptom) func(*episode) {
	return func(e *episode) {
		g := oneOf(e.rng, e.registries[:])
		e.beginOutage(&g.origin, &outage{symptom: how, only: e.hit.prefix})
		e.addPatientVictim(e.host, imageOrder(e.hit.image(g, e.hit.size())))
		e.awaitHits(1)
	}
}
