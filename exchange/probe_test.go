package exchange

import (
	"context"
	"errors"
	"sync"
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

func (o distantOrigin) head(ctx context.Context, ref swarm.OriginRef, authorization string, d digest.Digest) error {
	body, err := o.Blob(ctx, OriginRequest{Ref: ref, Authorization: authorization, Digest: d})
	if err != nil {
		return err
	}
	return body.Close()
}

func TestHostsDoNotTakeTurnsAtABlobThatIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := distantOrigin{newOrigin()}
		configs := make([]nodeConfig, 10)
		for i := range configs {
			configs[i] = nodeConfig{origin: registry, edit: func(c *Config) { c.HeadBlob = registry.head }}
		}
		nodes := simulatedMesh(t, configs...)

		begun := time.Now()
		var hosts sync.WaitGroup
		for _, host := range nodes {
			hosts.Go(func() {
				if _, err := host.pull(want(digest.FromString("missing"), -1)); !errors.Is(err, errNotFoundAtOrigin) {
					t.Errorf("got %v, want the registry's error", err)
				}
			})
		}
		hosts.Wait()
		if took := time.Since(begun); took > 6*time.Second {
			t.Errorf("the last pull failed after %v", took)
		}
	})
}
