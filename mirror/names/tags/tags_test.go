package tags

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/grants"
	"github.com/meshd-project/meshd/mirror/names/grants/grantstest"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	app  = oci.Ref{Registry: "h.example", Repository: "team/app"}
	name = names.TagName(app, "v1")
)

// site is a registry and three nodes on a simulated network.
type site struct {
	*origintest.Registry
	t       *testing.T
	members []*member
	running sync.WaitGroup
	ctx     context.Context
}

// member is a node, and its view of the Directory.
type member struct {
	*Tags
	*names.Resolver
	site     *site
	host     host.Host
	provided sync.Map
	allowed  sync.Map // registries
}

func (m *member) Provide(key digest.Digest)  { m.provided.Store(key, nil) }
func (m *member) Withdraw(key digest.Digest) { m.provided.Delete(key) }

func (m *member) Find(_ context.Context, key digest.Digest, found func([]peer.AddrInfo)) error {
	for _, other := range m.site.members {
		if _, ok := other.provided.Load(key); ok {
			found([]peer.AddrInfo{{ID: other.host.ID()}})
		}
	}
	return nil
}

func (m *member) allows(registry string) bool {
	_, ok := m.allowed.Load(registry)
	return ok
}

func newResolver(from names.Registries) *names.Resolver { return newResolverAllowing(from, nil) }

func newResolverAllowing(from names.Registries, allowed func(string) bool) *names.Resolver {
	return names.New(names.Config{
		GrantTTL: time.Minute, StaleTTL: time.Hour, Timeout: time.Minute, ManifestMax: 1 << 20, MaxGrants: 1000, MaxTags: 1000,
		DefaultRegistry: app.Registry, Vouch: []string{"h.example/vouched"}, Allowed: allowed,
		StalePrivateTTL: time.Hour, Grants: grants.Config{Share: true, SlowHash: grantstest.QuickHash},
	}, from)
}

// inSite runs a test with nodes that trust nobody yet.
func inSite(t *testing.T, test func(s *site, a, b, c *member)) {
	synctest.Test(t, func(t *testing.T) {
		hosts, stop := hosttest.New(t, 3, 1000, time.Millisecond)
		defer stop()
		ctx, cancel := context.WithCancel(t.Context())
		s := &site{Registry: origintest.New(), t: t, ctx: ctx}
		for _, h := range hosts {
			defer h.Close()
			for _, other := range hosts {
				h.Peerstore().AddAddrs(other.ID(), other.Addrs(), 24*time.Hour)
			}
			client, _ := origin.New(origin.Config{Transport: s, Registries: []origin.Registry{{Host: "hangs.example"}}})
			defer client.Close()
			m := &member{site: s, host: h}
			m.Resolver = newResolverAllowing(client, m.allows)
			defer m.Close()
			m.Tags = New(Config{Resolver: m.Resolver, Directory: m, Seeds: func() []peer.AddrInfo { return nil }}, Libp2p{Host: h})
			m.trust()
			m.Join(names.Mesh{Witnesses: m.Tags})
			s.members = append(s.members, m)
		}
		defer s.running.Wait()
		defer cancel()
		test(s, s.members[0], s.members[1], s.members[2])
	})
}

func (m *member) trust(others ...*member) {
	var ids []peer.ID
	for _, o := range others {
		ids = append(ids, o.host.ID())
	}
	m.cfg.Trusted = func(context.Context) []peer.ID { return ids }
	m.cfg.Believed = func(_ context.Context, nodes []peer.AddrInfo) []peer.ID {
		return slices.DeleteFunc(peer.AddrInfosToIDs(nodes), func(id peer.ID) bool { return !slices.Contains(ids, id) })
	}
}

func (s *site) run(members ...*member) {
	for _, m := range members {
		s.running.Go(func() { _ = m.Tags.Run(s.ctx) })
	}
	synctest.Wait()
}

func (s *site) push(n names.Name) digest.Digest {
	return s.PushManifest(n.Ref.String(), n.Tag, v1.MediaTypeImageManifest, fmt.Appendf(nil, `{"schemaVersion":2,"at":"%v"}`, time.Now()))
}

func (m *member) pull(n names.Name) {
	_, _ = m.Manifest(m.site.ctx, names.Query{Name: n, Head: true, Final404: true, Accept: oci.AcceptAll})
}

// knows makes a node remember a public tag.
func (m *member) knows(n names.Name, image string) { m.knowsDigest(n, digest.FromString(image)) }

func (m *member) knowsDigest(n names.Name, d digest.Digest) {
	version := names.NewResolution(names.Target{Digest: d}, time.Now(), true)
	m.Restore(names.Saved{Records: []names.Record{{Name: n, Resolution: version}}})
}

func TestOnlyBelievedHoldersAreAsked(t *testing.T) {
	inSite(t, func(s *site, asker, holder, liar *member) {
		asker.trust(holder)
		asker.cfg.Trusted = func(context.Context) []peer.ID { return nil }
		holder.knows(name, "image")
		liar.knows(name, "a lie")
		s.run(holder, liar)
		if got := asker.Ask(s.ctx, names.Question{Name: name}); len(got) != 1 || got[0].Digest != digest.FromString("image") || got[0].From != holder.host.ID().String() {
			t.Errorf("%+v", got)
		}
		time.Sleep(time.Hour + time.Minute)
		if got := asker.Ask(s.ctx, names.Question{Name: name}); len(got) > 0 {
			t.Errorf("an expired tag is still announced: %+v", got)
		}
	})
}

func TestAllAskTheSameNodeUnlessItFails(t *testing.T) {
	for running := 1; running <= 2; running++ {
		inSite(t, func(s *site, asker, a, b *member) {
			if first(1, name, []peer.ID{a.host.ID(), b.host.ID()})[0] == a.host.ID() {
				a, b = b, a
			}
			d := s.push(name)
			s.run([]*member{a, b}[:running]...)
			for _, order := range [][]*member{{a, b}, {b, a}} {
				asker.trust(order...)
				if got := asker.Ask(s.ctx, names.Question{Name: name, Mode: names.Current, MaxAge: time.Hour}); len(got) != 1 || got[0].Digest != d {
					t.Errorf("%+v", got)
				}
			}
			if n := s.Sent(origintest.Manifests).Heads; n != 1 {
				t.Errorf("%d questions to the registry", n)
			}
		})
	}
}

// A witness that was not running hears of all tags later. It asks the registry once for each response
// that is news to it.
func TestMissedNewsIsToldLater(t *testing.T) {
	const count = 3 * maxTelling
	inSite(t, func(s *site, host, witness, _ *member) {
		host.trust(witness)
		s.run(host)
		for i := range count {
			s.push(names.TagName(app, fmt.Sprint("v", i)))
			host.pull(names.TagName(app, fmt.Sprint("v", i)))
		}
		time.Sleep(time.Minute)
		s.run(witness)
		check := func(what string, heads int) {
			time.Sleep(2 * time.Minute)
			if got := s.Sent(origintest.Manifests).Heads; got != heads || witness.Report(name).Target != host.Report(name).Target {
				t.Errorf("%s: %d questions, want %d; the witness knows %+v", what, got, heads, witness.Report(name))
			}
		}
		check("at first", 2*count)
		host.pull(name)
		check("unchanged", 2*count+1)
		s.push(name)
		host.pull(name)
		check("moved", 2*count+3)
		s.Put(app.String()+"/manifests/v1", "", nil)
		host.pull(name)
		check("deleted", 2*count+5)
	})
}

func TestHangingRegistryHoldsUpNoOtherNews(t *testing.T) {
	inSite(t, func(s *site, host, witness, _ *member) {
		s.Intercept(origintest.Manifests, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if strings.Contains(r.URL.Path, "hangs") {
				<-r.Context().Done()
			}
			next.ServeHTTP(w, r)
		})
		for i := range 100 {
			host.knows(names.TagName(oci.Ref{Registry: "hangs.example", Repository: "app"}, fmt.Sprint(i)), "image")
		}
		host.trust(witness)
		s.run(witness, host)
		time.Sleep(time.Second)
		d := s.push(name)
		host.pull(name)
		if time.Sleep(time.Second); witness.Report(name).Digest != d {
			t.Error("the witness has not heard of the tag")
		}
	})
}

func TestTagsFromAMirrorStayAmongHostsWithThatMirror(t *testing.T) {
	const containerd = hostmirrors.Containerd
	with := func(urls string) func(string, names.Runtime) []hostmirrors.Mirror {
		return func(_ string, runtime names.Runtime) (all []hostmirrors.Mirror) {
			for _, url := range strings.Fields(urls) {
				if runtime == containerd {
					all = append(all, hostmirrors.Mirror{URL: url})
				}
			}
			return all
		}
	}
	for _, row := range []struct {
		name, teller, asker string
		runtime             names.Runtime // of the asker's client
		told                bool
	}{
		{"only the asker has one", "", "a", containerd, false},
		{"the same in another order", "a b", "b a", containerd, true},
		{"the asker's client does not use them", "a", "a", hostmirrors.NoRuntime, false},
		{"the asker has none", "a", "", containerd, false},
		{"the asker lacks one", "a b", "a", containerd, false},
	} {
		inSite(t, func(s *site, asker, teller, _ *member) {
			asker.trust(teller)
			teller.cfg.Mirrors, asker.cfg.Mirrors = with(row.teller), with(row.asker)
			teller.knows(name.For(containerd), "image")
			s.run(teller)
			if got := asker.Ask(s.ctx, names.Question{Name: name.For(row.runtime)}); len(got) != 1 || (got[0].Digest != "") != row.told {
				t.Errorf("%s: %+v", row.name, got)
			}
		})
	}
}

// FuzzMessages: a name that a peer sends leads to no other path at the registry, and no report gives a
// digest another target or lies in the future.
func FuzzMessages(f *testing.F) {
	d, other := digest.FromString("image"), names.Target{Digest: digest.FromString("other")}
	for _, tag := range []string{"v1", "../x", d.String(), "vouch/v1", "referrers/" + d.String() + "?artifactType=a%2Fb", "referrers/" + d.String() + "?x=#", "manifests/a/b"} {
		text, _ := json.Marshal(question{encodedName: encodedName{app, tag}, News: &report{Target: other, Version: other.Version(), Ages: map[string]int64{"asked": -1}}})
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var sent question
		_ = readMessage(bytes.NewReader(text), maxMessage, &sent)
		q, err := sent.decode()
		if err != nil {
			return
		}
		if !q.Model && strings.ContainsAny(q.Reference()+q.Filter, "/?# \r\n") || q.MaxAge < 0 {
			t.Errorf("%+v", q)
		}
		now := time.Now()
		if rep, _ := cmp.Or(sent.News, &report{}).decode(q.Name, now); rep.At.After(now) || q.Kind == names.Manifest && cmp.Or(rep.Digest, q.Digest) != q.Digest {
			t.Errorf("%+v about %v", rep, q.Name)
		}
	})
}

func (m *member) countTags() int {
	return len(slices.DeleteFunc(m.Witnessed(), func(rec names.Record) bool { return rec.Name.Kind != names.Tag }))
}

// A witness keeps up with any number of pulls. A new witness takes its time for the same names.
func TestOnlyOldNewsWaitsForTheBudget(t *testing.T) {
	const count, atOnce = 200, 80
	inSite(t, func(s *site, host, witness, late *member) {
		host.trust(witness, late)
		s.run(host, witness)
		time.Sleep(time.Second)
		for i := range count {
			s.push(names.TagName(app, fmt.Sprint("v", i)))
			host.pull(names.TagName(app, fmt.Sprint("v", i)))
		}
		time.Sleep(10 * time.Second)
		if n := witness.countTags(); n != count {
			t.Errorf("the witness knows %d of %d tags", n, count)
		}
		time.Sleep(5 * time.Minute)
		s.run(late)
		for late.countTags() == 0 {
			time.Sleep(time.Second)
		}
		time.Sleep(time.Second)
		if n := late.countTags(); n != atOnce {
			t.Errorf("the new witness has checked %d tags at once, want %d", n, atOnce)
		}
		time.Sleep(30 * time.Minute)
		if n := late.countTags(); n != count {
			t.Errorf("in the end the new witness knows %d of %d tags", n, count)
		}
	})
}
