package exchange

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// distantOrigin takes a second for each response.
type distantOrigin struct{ *fakeOrigin }

func (o distantOrigin) Blob(ctx context.Context, q OriginRequest) (OriginBody, error) {
	time.Sleep(time.Second)
	return o.fakeOrigin.Blob(ctx, q)
}

// pullAtOnce lets ten hosts pull a blob, and returns their errors. The registry refuses HEADs.
func pullAtOnce(t *testing.T, d digest.Digest, registry Origin) []error {
	head := func(ctx context.Context, ref swarm.OriginRef, authorization string, d digest.Digest) error {
		_, _ = registry.Blob(ctx, OriginRequest{Ref: ref, Authorization: "refused", Digest: d})
		return errDenied
	}
	configs := make([]nodeConfig, 10)
	for i := range configs {
		configs[i] = nodeConfig{origin: registry, edit: func(c *Config) { c.HeadBlob = head }}
	}
	nodes := simulatedMesh(t, configs...)

	begun := time.Now()
	errs := make([]error, len(nodes))
	var hosts sync.WaitGroup
	for i, host := range nodes {
		hosts.Go(func() { _, errs[i] = host.pull(want(d, -1)) })
	}
	hosts.Wait()
	if took := time.Since(begun); took > 6*time.Second {
		t.Errorf("the last pull ended after %v", took)
	}
	return errs
}

func TestHostsDoNotTakeTurnsAtABlobThatIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := distantOrigin{newOrigin()}
		errs := pullAtOnce(t, digest.FromString("missing"), registry)
		for _, err := range errs {
			if !errors.Is(err, errNotFoundAtOrigin) {
				t.Errorf("got %v, want the registry's error", err)
			}
		}
		if n := registry.requests.Load(); n != int64(len(errs)) {
			t.Errorf("%d hosts have sent %d requests", len(errs), n)
		}
	})
}

// grudgingOrigin refuses its first requests, and counts the bytes that the others ask for.
type grudgingOrigin struct {
	distantOrigin
	refusals, asked atomic.Int64
}

func (o *grudgingOrigin) Blob(ctx context.Context, q OriginRequest) (OriginBody, error) {
	if o.refusals.Add(-1) >= 0 {
		q.Authorization = "expired"
	}
	body, err := o.distantOrigin.Blob(ctx, q)
	if err == nil && q.N < 0 {
		o.asked.Add(body.Size)
	} else if err == nil {
		o.asked.Add(min(q.N, body.Size))
	}
	return body, err
}

func TestRefusedReadersCostTheOtherHostsLittle(t *testing.T) {
	for _, row := range []struct {
		name             string
		refusals, probes int64
	}{
		{"nobody probes after one refusal", 1, 0},
		{"the others ask for one byte after two", 2, 8},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				blob := []byte("a blob that only some hosts get")
				registry := &grudgingOrigin{distantOrigin: distantOrigin{newOrigin(blob)}}
				registry.refusals.Store(row.refusals)
				var failed int64
				for _, err := range pullAtOnce(t, digest.FromBytes(blob), registry) {
					if err != nil {
						failed++
					}
				}
				if failed > row.refusals {
					t.Errorf("%d pulls have failed", failed)
				}
				if n := registry.requests.Load(); n > row.refusals+row.probes+1 {
					t.Errorf("the registry got %d requests", n)
				}
				if n := registry.asked.Load(); n > int64(len(blob))+row.probes {
					t.Errorf("the registry was asked for %d bytes of a blob of %d", n, len(blob))
				}
			})
		})
	}
}
