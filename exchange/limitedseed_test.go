package exchange

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// limitedAccount is a registry as one node sees it: it fails with kind until a given time.
type limitedAccount struct {
	*fakeOrigin
	kind    swarm.OriginErrorKind
	until   time.Time
	refused atomic.Bool
}

func (o *limitedAccount) Blob(ctx context.Context, q OriginRequest) (OriginBody, error) {
	if time.Now().Before(o.until) {
		o.refused.Store(o.kind == swarm.OriginThrottled)
		return OriginBody{}, errors.New("not now")
	}
	q.Authorization = ""
	return o.fakeOrigin.Blob(ctx, q)
}

func (o *limitedAccount) Classify(error) (swarm.OriginErrorKind, time.Duration) {
	if o.kind == swarm.OriginThrottled {
		return o.kind, time.Until(o.until)
	}
	return o.kind, 0
}

func TestHostsWaitForALimitedSeedOnlyIfTheyMust(t *testing.T) {
	const limit = 20 * time.Second
	for _, row := range []struct {
		name            string
		kind            swarm.OriginErrorKind // of the hosts' failures
		failFor, within time.Duration
	}{
		{"only the seed is limited", 0, 0, 400 * time.Millisecond},
		{"everybody is limited", swarm.OriginThrottled, limit, limit + time.Second},
		{"hosts without egress", swarm.OriginUnreachable, time.Hour, limit + time.Second},
		{"hosts without valid credentials", swarm.OriginUnauthorized, time.Hour, limit + time.Second},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				data, d := content(3<<20, 35)
				registry := newOrigin(data)
				logins := new(oneLogin)
				config := func(seed bool, kind swarm.OriginErrorKind, failFor time.Duration) nodeConfig {
					o := &limitedAccount{fakeOrigin: registry, kind: kind, until: time.Now().Add(failFor)}
					return nodeConfig{origin: o, seed: seed, edit: func(c *Config) {
						c.SeedLogins = logins
						c.Throttled = func(string) bool { return o.refused.Load() }
					}}
				}
				nodes := simulatedMesh(t, config(true, swarm.OriginThrottled, limit),
					config(false, row.kind, row.failFor), config(false, row.kind, row.failFor))
				logins.seed.Store(nodes[0].host.ID())
				private := want(d, int64(len(data)))
				private.Authorization = "Basic client"

				begun := time.Now()
				var hosts sync.WaitGroup
				for _, host := range nodes[1:] {
					hosts.Go(func() { host.mustPull(private, data) })
				}
				hosts.Wait()
				if took := time.Since(begun); took > row.within {
					t.Errorf("took %v, want at most %v", took, row.within)
				}
				// At the end of a limit for all, hosts that have waited so long read without a lease.
				extra := registry.sent.Load() - private.Size
				if row.kind != swarm.OriginThrottled && extra > 2 { // a byte for each host
					t.Errorf("the registry sent %d bytes beyond one copy", extra)
				}
			})
		})
	}
}
