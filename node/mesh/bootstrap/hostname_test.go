package bootstrap

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/meshd-project/meshd/e2e/testkit"
)

// podsName is a name server that responds with as many pods as fit, in a new order each time.
type podsName struct {
	madns.BasicResolver
	pods    []netip.Addr
	order   *rand.Rand
	queries int
	down    bool
}

func newPodsName(first string, pods int) *podsName {
	s := &podsName{order: rand.New(rand.NewPCG(1, 2))}
	for ip := netip.MustParseAddr(first); len(s.pods) < pods; ip = ip.Next() {
		s.pods = append(s.pods, ip)
	}
	return s
}

func (s *podsName) LookupIPAddr(context.Context, string) (out []net.IPAddr, err error) {
	s.queries++
	time.Sleep(10 * time.Millisecond)
	if s.down {
		return nil, &net.DNSError{Err: "no answer"}
	}
	for _, i := range s.order.Perm(len(s.pods)) {
		out = append(out, net.IPAddr{IP: s.pods[i].AsSlice()})
	}
	return out[:min(len(out), 65480/(12+len(out[0].IP)))], nil
}

// node returns a Bootstrapper without a network, to which the peer id of a pod is its address.
func (s *podsName) node(t *testing.T) *Bootstrapper {
	b, err := New(Config{
		Host: offlineHost{}, Specs: []string{"dns:pods.test:1"},
		Identify: func(_ context.Context, addr string) (peer.ID, error) { return peer.ID(addr), nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	b.Resolver, _ = madns.NewResolver(madns.WithDefaultResolver(s))
	return b
}

func trusts(t *testing.T, b *Bootstrapper, pod netip.Addr) bool {
	e := endpoint{addr: netip.AddrPortFrom(pod, 1)}
	return len(b.NamedAmong(t.Context(), []peer.AddrInfo{{ID: peer.ID(e.addr.String()), Addrs: []multiaddr.Multiaddr{e.target().addr}}})) == 1
}

// checkTwentyPods asks about twenty pods at once, as pulls do.
func (s *podsName) checkTwentyPods(t *testing.T, b *Bootstrapper) {
	var pulls sync.WaitGroup
	for i := range 20 {
		pulls.Go(func() {
			if pod := s.pods[i*len(s.pods)/20]; !trusts(t, b, pod) {
				t.Errorf("%s is not trusted", pod)
			}
		})
	}
	pulls.Wait()
}

func inClusters(t *testing.T, test func(*testing.T, *podsName)) {
	for _, first := range []string{"127.1.0.1", "2001:db8::1"} {
		for _, pods := range []int{300, 3000, 5000} {
			t.Run(fmt.Sprint(pods, " pods from ", first), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, newPodsName(first, pods)) })
			})
		}
	}
}

func TestPullsTrustAllPodsAfterOneLookup(t *testing.T) {
	inClusters(t, func(t *testing.T, s *podsName) {
		b := s.node(t)
		s.checkTwentyPods(t, b)
		first := s.queries
		time.Sleep(namedTTL / 2)
		if s.checkTwentyPods(t, b); s.queries != first || first > 16 || len(s.pods) == 300 && first != 1 {
			t.Errorf("%d queries at first, %d in all", first, s.queries)
		}
	})
}

func TestAllNodesNameTheSamePods(t *testing.T) {
	inClusters(t, func(t *testing.T, s *podsName) {
		b := s.node(t)
		want := s.node(t).Named(t.Context())
		for range 8 {
			if got := b.Named(t.Context()); len(got) != maxNamed || !slices.Equal(got, want) || len(b.AddrsOf(got[0])) != 1 {
				t.Fatalf("got %v, want %v with addresses", got, want)
			}
			time.Sleep(2 * time.Minute)
		}
	})
}

func TestTrustFollowsTheName(t *testing.T) {
	inClusters(t, func(t *testing.T, s *podsName) {
		b, gone, added := s.node(t), s.pods[0], s.pods[len(s.pods)-1].Next()
		s.checkTwentyPods(t, b)
		s.pods[0] = added
		for start := time.Now(); !trusts(t, b, added); time.Sleep(time.Second) {
			if time.Since(start) > 5*time.Second {
				t.Fatal("a new pod is not trusted")
			}
		}
		if len(s.pods) > 300 {
			time.Sleep(keepUnseen)
		}
		if time.Sleep(namedTTL); trusts(t, b, gone) {
			t.Error("a pod that has left is trusted")
		}
	})
}

func TestAllPodsAreTrustedAfterARestartWithoutDNS(t *testing.T) {
	inClusters(t, func(t *testing.T, s *podsName) {
		before, after := s.node(t), s.node(t)
		before.targets(t.Context())
		after.lastNames.parse([]byte(before.lastNamesText()))
		s.down, s.queries = true, 0
		if s.checkTwentyPods(t, after); s.queries != 1 {
			t.Errorf("%d queries", s.queries)
		}
	})
}

// idle does what an idle node does for 25 minutes: a wide round about every 128 s, and a look at
// the trusted nodes every ten minutes. It calls check after each step.
func idle(t *testing.T, b *Bootstrapper, check func()) {
	const roundEvery, namedEvery = wideEvery * 8 * time.Second, 10 * time.Minute
	named := b.Named(t.Context())
	start := time.Now()
	nextRound, nextNamed := start.Add(roundEvery), start.Add(namedEvery)
	for time.Since(start) < 25*time.Minute {
		if nextRound.Before(nextNamed) {
			time.Sleep(time.Until(nextRound))
			b.targets(t.Context())
			nextRound = time.Now().Add(roundEvery)
		} else {
			time.Sleep(time.Until(nextNamed))
			if got := b.Named(t.Context()); !slices.Equal(got, named) {
				t.Errorf("the trusted nodes have changed from %v to %v", named, got)
			}
			nextNamed = time.Now().Add(namedEvery)
		}
		check()
	}
}

func TestIdleNodeTakesOneResponseInTwoMinutes(t *testing.T) {
	testkit.Long(t)
	synctest.Test(t, func(t *testing.T) {
		s := newPodsName("127.1.0.1", 5000)
		b := s.node(t)
		b.targets(t.Context())
		queries, last := s.queries, time.Now()
		idle(t, b, func() {
			if s.queries == queries {
				return
			}
			if s.queries > queries+1 || time.Since(last) < 2*time.Minute {
				t.Errorf("%d queries %v after the last one", s.queries-queries, time.Since(last))
			}
			queries, last = s.queries, time.Now()
		})
	})
}

// These are the pods that stay trusted if the name server fails. A response holds fewer than half
// of them.
func TestIdleNodeKnowsNearlyAllPods(t *testing.T) {
	testkit.Long(t)
	synctest.Test(t, func(t *testing.T) {
		s := newPodsName("2001:db8::1", 5000)
		b := s.node(t)
		idle(t, b, func() {
			for _, name := range b.lastNames.all() {
				if known := len(name.seen); known < 4950 {
					t.Errorf("it knows %d pods", known)
				}
			}
		})
	})
}

func TestPodThatResponsesLackByChanceIsTrusted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPodsName("127.1.0.1", 5000)
		b := s.node(t)
		b.targets(t.Context())
		time.Sleep(keepUnseen + time.Second)
		s.checkTwentyPods(t, b)
	})
}

func TestUntrustedNodeCausesFewLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPodsName("127.1.0.1", 300)
		b := s.node(t)
		for range 600 {
			if time.Sleep(time.Second); trusts(t, b, s.pods[0].Prev()) {
				t.Fatal("it is trusted")
			}
		}
		if s.queries > 25 {
			t.Errorf("%d queries in ten minutes", s.queries)
		}
	})
}

func FuzzLastNames(f *testing.F) {
	f.Add("# name /dns/a/tcp/1 /ip4/127.0.0.1/tcp/1\n# name b /ip6/::1/tcp/2\n# name c /dns/fe80::1%a/tcp/3\n# name d\n")
	f.Fuzz(func(t *testing.T, text string) {
		var b Bootstrapper
		b.lastNames.parse([]byte(text))
		for _, n := range b.lastNames.all() {
			for _, target := range n.targets(anyEndpoint) {
				if len(target.addr) != 2 || madns.Matches(target.addr) {
					t.Errorf("got %v", target.addr)
				}
			}
		}
	})
}
