package bootstrap

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/meshd-project/meshd/internal/sleep"
)

func TestNodeDialsWithinASecondOfTheNameServer(t *testing.T) {
	for name, server := range map[string]struct{ toFail, toAnswer time.Duration }{
		"silent at first":             {time.Hour, 0},
		"refuses at first":            {0, 0},
		"refuses at first, then slow": {0, 3 * time.Second},
	} {
		for away := time.Duration(0); away < time.Minute; away += 7300 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				up := time.Now().Add(away)
				lookup := func(ctx context.Context, _ string) ([]net.IPAddr, error) {
					if time.Now().Before(up) {
						sleep.For(ctx, server.toFail)
					} else if sleep.For(ctx, server.toAnswer) {
						return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 1)}}, nil
					}
					return nil, &net.DNSError{Err: "no answer"}
				}
				ctx, dialed := context.WithTimeout(t.Context(), time.Hour)
				defer dialed()
				b, err := New(Config{
					Host: offlineHost{}, Specs: []string{"dns:mesh.test"}, Interval: 8 * time.Second, Connected: func() int { return 0 },
					Identify: func(context.Context, string) (peer.ID, error) { dialed(); return "self", nil },
				})
				if err != nil {
					t.Fatal(err)
				}
				b.Resolver, _ = madns.NewResolver(madns.WithDefaultResolver(&eagerResolver{lookup: lookup}))
				if err := b.Run(ctx); err != nil || time.Since(up) > server.toAnswer+time.Second {
					t.Errorf("%s, for %v: dialed %v later; error %v", name, away, time.Since(up), err)
				}
			})
		}
	}
}

func TestNamedDoesNotWaitForANameServerThatNeverAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow = 2 * time.Second
		up := time.Now().Add(time.Minute)
		lookup := func(ctx context.Context, _ string) ([]net.IPAddr, error) {
			if time.Now().Before(up) {
				<-ctx.Done()
			} else if sleep.For(ctx, slow) {
				return []net.IPAddr{{IP: net.IPv4(127, 0, 0, 1)}}, nil
			}
			return nil, &net.DNSError{Err: "no answer"}
		}
		b, err := New(Config{
			Host: offlineHost{}, Specs: []string{"dns:mesh.test"},
			Identify: func(context.Context, string) (peer.ID, error) { return "peer", nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		b.Resolver, _ = madns.NewResolver(madns.WithDefaultResolver(&eagerResolver{lookup: lookup}))
		b.targets(t.Context()) // as Run does
		start := time.Now()
		if ids := b.Named(t.Context()); len(ids) > 0 || time.Since(start) > 0 {
			t.Errorf("while it is silent: %v after %v", ids, time.Since(start))
		}
		time.Sleep(time.Until(up))
		b.targets(t.Context())
		if ids := b.Named(t.Context()); len(ids) != 1 {
			t.Errorf("once it answers, however slowly: %v", ids)
		}
	})
}

func TestQuestionForManyAddressesIsNotRepeatedToABusyNameServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var questions atomic.Int32
		r := &eagerResolver{lookup: func(ctx context.Context, _ string) ([]net.IPAddr, error) {
			if questions.Add(1) > 1 && !sleep.For(ctx, 3*time.Second) {
				return nil, ctx.Err()
			}
			return make([]net.IPAddr, ManyAddrs), nil
		}}
		for _, timeout := range []time.Duration{resolveTimeout, time.Second, resolveTimeout} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			_, err := r.LookupIPAddr(ctx, "pods.test")
			cancel()
			if err != nil && timeout == resolveTimeout {
				t.Fatal(err)
			}
		}
		if questions.Load() != 3 {
			t.Errorf("%d questions for three look-ups", questions.Load())
		}
	})
}
