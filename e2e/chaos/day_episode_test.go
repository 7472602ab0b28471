//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// patience is how long an episode waits for a condition or a pull.
const patience = time.Minute

// episode is a part of a day with one fault. Victims are the clients that pull what the fault
// hits. Bystanders pull something else.
type episode struct {
	*day
	t    *testing.T
	ctx  context.Context // ends early if a node does
	name string
	rng  *rand.Rand

	hit, clear *stock        // for victims; for bystanders
	host       *harness.Node // where most victims are
	faulty     *origin
	outage     *outage
	operator   *operator

	victims sync.WaitGroup
	visits  atomic.Int64

	mu       sync.Mutex // guards complete
	complete []visit    // that got every byte, and that `meshd pulls` lists
}

// playEpisode plays a story, with the chores for the operator, and checks the nodes afterwards.
func (d *day) playEpisode(t *testing.T, name string, rng *rand.Rand, s story, todo []chore) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, n := range d.mesh.Nodes {
		go func(ended <-chan struct{}) {
			select {
			case <-ended:
				cancel()
			case <-ctx.Done():
			}
		}(n.Ended)
	}
	e := &episode{day: d, t: t, ctx: ctx, name: name, rng: rng, host: oneOf(rng, d.hosts)}
	e.hit = &stock{day: d, rng: fork(rng), prefix: fmt.Sprintf("hit/%d-%s", d.seed, name)}
	e.clear = &stock{day: d, rng: fork(rng), prefix: fmt.Sprintf("clear/%d-%s", d.seed, name)}
	e.operator = &operator{e: e}

	s.begin(e)
	t.Logf("the fault is at %s, most victims are at %s", e.faulty.name, e.host.Name)
	e.operator.start(append(slices.Clone(s.chores), todo...))
	e.passBy()
	e.operator.wait()
	e.outage.end()
	e.victims.Wait()
	e.operator.tidyUp()

	e.checkListed()
	e.checkNodes()
}

// errorf fails the test. After the end of a node only that is reported: all else follows from it.
func (e *episode) errorf(format string, args ...any) {
	e.t.Helper()
	if e.ctx.Err() == nil {
		e.t.Errorf(format, args...)
	}
}

// await waits until done returns true, and fails the test if that takes too long.
func (e *episode) await(what string, done func() bool) {
	e.t.Helper()
	for deadline := time.Now().Add(patience); e.ctx.Err() == nil && !done(); pause(e.ctx, 20*time.Millisecond) {
		if time.Now().After(deadline) {
			e.errorf("timed out waiting for %s", what)
			return
		}
	}
}

// beginOutage starts the fault of the episode.
func (e *episode) beginOutage(at *origin, out *outage) {
	e.faulty, e.outage = at, out
	at.begin(out)
	e.t.Cleanup(out.end)
}

// awaitHits waits until the outage has hit n requests.
func (e *episode) awaitHits(n int) {
	e.t.Helper()
	e.await(fmt.Sprintf("%d requests at %s", n, e.faulty.name), func() bool { return e.outage.hits.Load() >= int64(n) })
}

// try fetches an order once. Wrong bytes fail the test, whatever the caller makes of the error.
func (e *episode) try(n *harness.Node, o order, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(e.ctx, limit)
	defer cancel()
	v := visit{node: n, agent: fmt.Sprintf("%s/%s-%d", o.kind, e.name, e.visits.Add(1))}
	err := o.fetch(ctx, v)
	if err != nil {
		err = fmt.Errorf("%s of %s at %s: %w", o.kind, o.subject, n.Name, err)
		if errors.Is(err, errWrong) {
			e.t.Error(err)
		}
		e.counts.add("failed tries")
		return err
	}
	e.counts.add(o.kind + " pulls")
	if o.listed {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.complete = append(e.complete, v)
	}
	return nil
}

// addPatientVictim starts a client whose origin is only slow. Its pull has to succeed at the first
// try, as it would without meshd.
func (e *episode) addPatientVictim(n *harness.Node, o order) {
	e.victims.Go(func() {
		if err := e.try(n, o, attemptLimit); err != nil {
			e.errorf("a pull failed although its origin was only slow: %v", err)
		}
	})
}

// addVictim starts a client whose first try may fail. After the fault it tries again until it
// succeeds. The channel gets the result of the first try.
func (e *episode) addVictim(n *harness.Node, o order) <-chan error {
	first := make(chan error, 1)
	e.victims.Go(func() {
		err := e.try(n, o, attemptLimit)
		first <- err
		e.outage.hold(e.ctx)
		for deadline := time.Now().Add(patience); err != nil && !errors.Is(err, errWrong) && e.ctx.Err() == nil; {
			if time.Now().After(deadline) {
				e.errorf("a pull still fails %v after the fault: %v", patience, err)
				return
			}
			if err = e.try(n, o, patience); err != nil {
				pause(e.ctx, 300*time.Millisecond)
			}
		}
	})
	return first
}

// spared returns the origins from which bystanders pull: the faulty one too, if its fault hits
// only some repositories.
func (e *episode) spared() []*origin {
	return slices.DeleteFunc(e.origins(), func(o *origin) bool { return o == e.faulty && e.outage.only == "" })
}

// passBy runs the bystanders while the fault lasts. Each has to succeed at the first try. Half of
// them share their node with the victims.
func (e *episode) passBy() {
	var bystanders sync.WaitGroup
	for _, o := range e.spared() {
		for _, order := range e.clear.orders(o) {
			n := oneOf(e.rng, []*harness.Node{e.host, e.host, e.seedNode, oneOf(e.rng, e.hosts)})
			bystanders.Go(func() { e.pullUnharmed(n, order) })
		}
	}
	bystanders.Wait()
	for _, o := range e.spared() {
		if g := e.registryOf(o); g != nil {
			// They have stocks of their own, because they draw at the same time.
			fresh, begun := e.clear.fork(), e.clear.fork()
			bystanders.Go(func() {
				e.checkSeedReads("a new layer", fresh.image(g, fresh.size()), 0)
				e.checkSeedReads("a layer that the seed has in part", e.beginAtSeed(begun.image(g, begun.size())), firstPiece)
			})
		}
	}
	bystanders.Wait()
}

// pullUnharmed pulls as a bystander, and reports whether that succeeded.
func (e *episode) pullUnharmed(n *harness.Node, o order) bool {
	err := e.try(n, o, patience)
	if err != nil {
		e.errorf("a pull that has nothing to do with the fault did not succeed while it lasted: %v", err)
	}
	return err == nil
}

// firstPiece is what the range of beginAtSeed costs, in a layer of several pieces.
const firstPiece = 512 << 10

// beginAtSeed reads the first bytes of an image's layer through the seed. The seed then needs a
// second request for the whole, as it does for a layer of more than 64 MiB, which would take long.
func (e *episode) beginAtSeed(img *image) *image {
	e.pullUnharmed(e.seedNode, rangeOrder(img, span{0, 1000}))
	return img
}

// checkSeedReads checks that the victims' host still gets layers through the seed, which reads
// them once. A host that reads from the registry itself has waited in vain for the seed. The seed
// reads the unverified bytes of an earlier range again, unless these were still arriving.
func (e *episode) checkSeedReads(what string, img *image, unverified int64) {
	if !e.pullUnharmed(e.host, imageOrder(img)) {
		return
	}
	l := img.layers[0]
	seedRead := func(n int64) bool { return maps.Equal(l.readers(), map[string]int64{e.seedNode.Name: n}) }
	if !seedRead(l.size) && !seedRead(l.size+unverified) {
		e.errorf("%s pulled %s, which has nothing to do with the fault, and the seed (%s) did not read its %d bytes alone and once: %v",
			e.host.Name, what, e.seedNode.Name, l.size, l.readers())
	}
}
