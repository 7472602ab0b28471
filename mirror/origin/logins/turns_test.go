package logins

import (
	"errors"
	"math/bits"
	"net/http"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"

	"github.com/meshd-project/meshd/mirror/origin"
)

// pausesIn returns how many doubling pauses fit into some time.
func pausesIn(d, first time.Duration) int { return bits.Len(uint(d/first+1)) - 1 }

func TestFailedLoginsDoNotGrowWithTheFleet(t *testing.T) {
	checkFleets(t, func(t *rapid.T, f *fleet) {
		written := time.Now().Add(-time.Hour)
		f.harbor = f.tokens && rapid.Bool().Draw(t, "Harbor")
		if rapid.Bool().Draw(t, "expires while the fleet runs") {
			f.each(f.mustWork)
			time.Sleep(time.Second)
		}
		f.expired.Store(true)
		began, afterRestarts := time.Now(), 0
		steps := []string{"keep", "one", "doctor", "join", "restart", "wait"}
		for _, step := range rapid.SliceOfN(rapid.SampledFrom(steps), 1, 12).Draw(t, "steps") {
			switch step {
			case "keep":
				f.each(f.try)
			case "one":
				f.try(f.pick())
			case "doctor":
				f.each(func(n *node) {
					result, err := n.client.CheckLogin(t.Context(), n.request("doctor"))
					if result != origin.LoginWrong && !errors.Is(err, origin.ErrPeersRefused) {
						t.Errorf("the check says %q, %v", result, err)
					}
				})
			case "join":
				f.join(written)
			case "restart":
				afterRestarts++ // the counter may be the only trusted node
				if f.failed.Load() <= maxRefused+1 {
					afterRestarts += maxRefused - 1
				}
				f.each(f.start)
			case "wait":
				time.Sleep(time.Duration(rapid.IntRange(1, 600).Draw(t, "seconds")) * time.Second)
			}
			// Too few refused nodes for a common pause have their own, which a restart ends.
			limit := 5 + afterRestarts + maxRefused*pausesIn(time.Since(began), time.Minute)
			if failed := int(f.failed.Load()); failed > limit {
				t.Fatalf("%d failed logins after %s, want at most %d", failed, time.Since(began), limit)
			}
		}
		time.Sleep(time.Second)
		f.write(f.nodes[len(f.nodes)-1], "new", time.Now())
		f.mustWork(f.nodes[len(f.nodes)-1])
	})
}

func TestWrongRenewalsAndCommandsOnAllNodesAreLimited(t *testing.T) {
	checkFleets(t, func(t *rapid.T, f *fleet) {
		f.expired.Store(true)
		f.each(f.try)
		renew := rapid.Bool().Draw(t, "renew")
		began := time.Now()
		for _, n := range f.nodes {
			time.Sleep(100 * time.Millisecond)
			if renew {
				f.write(n, "mistyped", time.Now())
			} else {
				n.client.RetryCredentials(host)
			}
			f.try(n)
		}
		if failed := int(f.failed.Load()); failed > 7+pausesIn(time.Since(began), pauseLimits[renewed].first) {
			t.Fatalf("%d failed logins", failed)
		}
		time.Sleep(pauseLimits[renewed].first)
		f.each(func(n *node) { f.write(n, "new", time.Now()) })
		f.each(f.mustWork)
	})
}

func TestValidPasswordWorksAmongExpiredOnes(t *testing.T) {
	checkFleets(t, func(t *rapid.T, f *fleet) {
		good, written := f.pick(), time.Now().Add(-time.Hour)
		how := rapid.SampledFrom([]string{"rotated earlier", "command", "client"}).Draw(t, "how")
		if how == "rotated earlier" {
			written = written.Add(time.Minute)
		}
		f.write(good, "new", written)
		good.request("app")
		f.expired.Store(true)
		expired := time.Now()
		others := func(n *node) {
			if n != good {
				f.try(n)
			}
		}
		f.each(others)
		switch began := time.Now(); how {
		case "command":
			good.client.RetryCredentials(host)
		case "client":
			err := good.get(origin.WithUserAgent(t.Context(), "docker"), "app")
			if err != nil || time.Since(began) > f.delay {
				t.Fatalf("the client got %v after %s", err, time.Since(began))
			}
		}
		for range 3 {
			f.mustWork(good)
			time.Sleep(15 * time.Second)
			f.each(others)
		}
		if failed := int(f.failed.Load()); failed > 6+maxRefused*pausesIn(time.Since(expired), time.Minute) {
			t.Fatalf("%d failed logins", failed)
		}
	})
}

func TestNothingStopsAHealthyFleet(t *testing.T) {
	checkFleets(t, func(t *rapid.T, f *fleet) {
		limit := time.Duration(bits.Len(uint(len(f.nodes)))+1) * f.delay
		switch rapid.SampledFrom([]string{"none", "missing rights", "dead counter", "false reports"}).Draw(t, "trouble") {
		case "missing rights":
			for range maxRefused {
				f.each(func(n *node) { _ = n.get(t.Context(), "foreign"+f.newImage()) })
			}
		case "dead counter":
			f.trusted = []peer.ID{"dead"}
		case "false reports":
			f.mustWork(f.nodes[0])
			liar, login := f.turnsOf("liar"), origin.Login{Account: f.counter.accounts.Keys()[0]}
			for range 10 {
				turn, _ := liar.Take(t.Context(), login)
				turn.End(origin.LoginWrong)
			}
			_, _ = liar.Take(t.Context(), login) // and keeps the turn
			limit = 2*limit + headStart
		}
		if f.trusted[0] == "dead" {
			limit += responseTimeout
		}
		began := time.Now()
		f.each(f.mustWork)
		if took := time.Since(began); took > limit {
			t.Fatalf("the logins took %s, want at most %s", took, limit)
		}
	})
}

func TestForbiddenRepositoriesPauseNoOthers(t *testing.T) {
	checkFleets(t, func(t *rapid.T, f *fleet) {
		f.loginStatus = http.StatusOK // so no test proves the password
		f.each(func(n *node) { _ = n.get(t.Context(), "foreign"+f.newImage()) })
		f.each(f.mustWork)
	})
}

func TestWrongPasswordsOfPeersPauseNoOlderOne(t *testing.T) {
	checkFleets(t, func(t *rapid.T, f *fleet) {
		good := f.pick()
		if rapid.Bool().Draw(t, "short-lived tokens") {
			f.user = "AWS"
			f.write(good, "old", time.Now().Add(-time.Hour))
		} else if rapid.Bool().Draw(t, "has worked in this run") {
			f.mustWork(good)
		}
		time.Sleep(time.Minute)
		f.each(func(n *node) {
			if n != good {
				f.write(n, "mistyped", time.Now())
				f.try(n)
			}
		})
		f.mustWork(good)
	})
}

func TestFleetRecoversFromBriefRefusals(t *testing.T) {
	checkFleets(t, func(t *rapid.T, f *fleet) {
		f.expired.Store(true)
		f.each(func(n *node) { _ = n.get(t.Context(), "app") })
		f.expired.Store(false)
		if rapid.Bool().Draw(t, "command") {
			f.each(func(n *node) { n.client.RetryForPeer(host) })
		} else {
			time.Sleep(time.Minute)
		}
		f.each(func(n *node) {
			if err := n.get(t.Context(), "app"); err != nil {
				t.Errorf("node %s: %v", string(n.id), err)
			}
		})
	})
}

func TestPeersEndAPauseOnlyOnce(t *testing.T) {
	checkFleets(t, func(t *rapid.T, f *fleet) {
		f.expired.Store(true)
		for range 10 {
			f.try(f.nodes[0])
			f.nodes[0].client.RetryForPeer(host)
		}
		if failed := f.failed.Load(); failed != 3 {
			t.Fatalf("%d failed logins, want 3", failed)
		}
	})
}

func TestRegistryThatRefusesEveryTestWorksAfterAPause(t *testing.T) {
	checkFleets(t, func(t *rapid.T, f *fleet) {
		f.loginStatus = http.StatusUnauthorized
		n := f.pick()
		_, _ = n.client.CheckLogin(t.Context(), n.request("doctor"))
		time.Sleep(time.Minute)
		f.mustWork(n)
	})
}
