package exchange

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fetch"
)

var (
	rolloutCount = flag.Uint64("rollouts", 60, "how many rollouts TestRollouts plays")
	firstRollout = flag.Uint64("first-rollout", 1, "the seed of the first of them")
)

// firstSample is the first seed of the samples that `make test` plays. It lies after the seeds that
// `make test-all` adds.
const firstSample = 61

const (
	rolloutSize = 6*swarm.MinPieceSize + 5
	retryPause  = time.Second     // between two tries of a client
	maxTryTime  = 5 * time.Second // on the virtual clock; the origin needs half a second at most
)

// rollout is several hosts that get one blob at about the same time.
type rollout struct {
	NoRange bool          // of the origin, as in fakeOrigin
	Slow    time.Duration // the same
	BadAt   int64         // the same
	NoSeeds bool          // as for a private blob that the seeds have no credentials for
	Stripe  int64         // bytes; with small stripes several nodes read the blob, as they would a large one
	Hosts   []rolloutHost
}

type rolloutHost struct {
	Zone       string
	Seed       bool
	SmallCache bool // smaller than the blob
	Client     rolloutClient
	Start      time.Duration
}

type rolloutClient string

const (
	withoutClient  rolloutClient = "none"
	wholeClient    rolloutClient = "whole"
	inOrderClient  rolloutClient = "in-order"
	parallelClient rolloutClient = "parallel"
)

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func drawRollout(seed uint64) rollout {
	r := rand.New(rand.NewPCG(seed, 0))
	ro := rollout{NoRange: r.IntN(6) == 0, Slow: oneOf[time.Duration](r, 1, 2, 10) * time.Millisecond, NoSeeds: r.IntN(6) == 0}
	if r.IntN(4) > 0 {
		ro.BadAt = 1 + r.Int64N(rolloutSize-1)
	}
	seeds, spread := oneOf(r, 0, 0, 1, 1, 1, 2), oneOf(r, 1, 100, 500, 3000)
	for i := range 2 + r.IntN(5) {
		h := rolloutHost{
			Zone: oneOf(r, "east", "east", "east", "west"), Seed: i < seeds, Start: time.Duration(r.IntN(spread)) * time.Millisecond,
			Client: oneOf(r, wholeClient, wholeClient, inOrderClient, parallelClient),
		}
		if h.Seed && r.IntN(3) > 0 {
			h.Client = withoutClient
		}
		h.SmallCache = h.Client == wholeClient && r.IntN(6) == 0 // ranges without room need package mirror
		ro.Hosts = append(ro.Hosts, h)
	}
	ro.Stripe = oneOf(r, swarm.DefaultConfig().StripeBytes, 4*swarm.MinPieceSize)
	return ro
}

// TestRollouts draws rollouts from seeds, most of them with one bad response of the origin. That response
// costs each client at most one try, keeps nobody waiting, and gets nobody blamed.
// Unlike e2e/worlds the test has a virtual clock and no processes, so it tries many more orders of events.
func TestRollouts(t *testing.T) {
	testkit.Long(t)
	playRollouts(t, *firstRollout, *rolloutCount)
}

func TestSampleOfRollouts(t *testing.T) { playRollouts(t, firstSample, 10) }

func playRollouts(t *testing.T, first, count uint64) {
	data, d := content(rolloutSize, 90)
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			ro := drawRollout(seed)
			t.Logf("%+v", ro)
			synctest.Test(t, func(t *testing.T) { ro.play(t, data, d) })
		})
	}
}

func (ro rollout) play(t *testing.T, data []byte, d digest.Digest) {
	o := newOrigin(data)
	o.noRange, o.slow, o.badAt = ro.NoRange, ro.Slow, ro.BadAt
	var configs []nodeConfig
	for _, h := range ro.Hosts {
		c := nodeConfig{origin: o, zone: h.Zone, seed: h.Seed, edit: func(c *Config) { c.Swarm.StripeBytes = ro.Stripe }}
		if h.SmallCache {
			c.capacity = rolloutSize / 2
		}
		configs = append(configs, c)
	}
	nodes := simulatedMesh(t, configs...)
	w := want(d, rolloutSize)
	if ro.NoSeeds {
		w.From &^= fetch.Seeds
	}
	var clients sync.WaitGroup
	for i, h := range ro.Hosts {
		clients.Go(func() {
			time.Sleep(h.Start)
			if err := h.Client.get(nodes[i], w, data, 1+ro.badResponses()); err != nil {
				t.Errorf("host %d: %v", i, err)
			}
		})
	}
	clients.Wait()
	time.Sleep(time.Second) // for what goes on without clients
	for i, n := range nodes {
		if q := n.Status().Quarantined; len(q) > 0 {
			t.Errorf("host %d: blames a peer: %v", i, q)
		}
	}
	ro.checkCopies(t, o.sent.Load(), nodes)
}

func (ro rollout) badResponses() int { return int(min(ro.BadAt, 1)) }

// checkCopies allows one copy, and the exceptions in docs/slow-pulls.md. A bad response costs
// one copy more, and a second if the hosts that notice it suspect an honest one.
func (ro rollout) checkCopies(t *testing.T, sent int64, nodes []*node) {
	most := int64(1+2*ro.badResponses())*rolloutSize + swarm.MinPieceSize
	for _, n := range nodes {
		read := n.Status().OriginBytes
		most += read["unverified"] + read["no_room"] + read["probe"] + read["peers_late"]
	}
	if sent > most {
		t.Errorf("origin: too many copies: %.2f, want at most %.2f", float64(sent)/rolloutSize, float64(most)/rolloutSize)
	}
}

// get downloads the blob through a node, within a number of tries.
func (c rolloutClient) get(n *node, w fetch.Request, data []byte, tries int) error {
	var failures []error
	for range tries {
		began := time.Now()
		err := c.try(n, w, data)
		if took := time.Since(began); took > maxTryTime {
			return fmt.Errorf("a try is slow: %v", took)
		}
		if err == nil {
			return nil
		}
		failures = append(failures, err)
		time.Sleep(retryPause)
	}
	return fmt.Errorf("all tries fail: %q", failures)
}

func (c rolloutClient) try(n *node, w fetch.Request, data []byte) error {
	switch c {
	case withoutClient:
		return nil
	case wholeClient:
		got, err := n.pull(w)
		if err == nil && !bytes.Equal(got, data) {
			n.t.Error("a whole blob has ended cleanly with wrong bytes")
		}
		return err
	}
	const length = 700 << 10
	count := (rolloutSize + length - 1) / length
	parts, errs := make([][]byte, count), make([]error, count)
	var ranges sync.WaitGroup
	for i := range count {
		part := w
		part = withRange(part, int64(i)*length, min(length, rolloutSize-int64(i)*length))
		ranges.Go(func() { parts[i], errs[i] = n.readPart(part) })
		if c == inOrderClient {
			if ranges.Wait(); errs[i] != nil {
				break
			}
		}
	}
	ranges.Wait()
	if err := errors.Join(errs...); err != nil || bytes.Equal(slices.Concat(parts...), data) {
		return err
	}
	return errors.New("the ranges do not match the digest")
}
