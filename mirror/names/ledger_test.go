package names

import (
	"fmt"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"pgregory.net/rapid"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names/grants"
)

var app = oci.Ref{Registry: "h.example", Repository: "team/app"}

// cover may skip a manifest that it has covered before, but only if that changes nothing.
func TestCoverAgain(t *testing.T) {
	layer := BlobName(app, digest.FromString("layer"))
	doc := Document{Digest: digest.FromString("manifest"), Summary: oci.Summary{Parts: []oci.Part{{Digest: layer.Digest}}}}
	other := oci.Ref{Registry: app.Registry, Repository: "team/other"}
	var c clock
	older, p := askedAt(c.now()), askedAt(c.now())
	for name, before := range map[string]func(*ledger){
		"same permission":  func(l *ledger) { l.cover("login", app, doc, p) },
		"older permission": func(l *ledger) { l.cover("login", app, doc, older) },
		"other caller":     func(l *ledger) { l.cover(anonymous, app, doc, p) },
		"other repository": func(l *ledger) { l.cover("login", other, doc, p) },
		"only a HEAD":      func(l *ledger) { l.cover("login", app, Document{Digest: doc.Digest}, p) },
		"evicted layer": func(l *ledger) {
			l.cover("login", app, doc, p)
			for i := range l.cfg.MaxGrants {
				l.allow("login", TagName(app, fmt.Sprint(i)), entry{permission: p})
			}
		},
	} {
		l := newLedger(&Config{MaxGrants: 6, MaxTags: 1}, grants.Open(grants.Config{}, time.Hour, 16))
		before(l)
		l.cover("login", app, doc, p)
		if got := l.raw("login", layer).permission; got != p {
			t.Errorf("%s: the layer has the permission %v, want %v", name, got, p)
		}
	}
}

// However the entries of a full ledger are evicted, a refused permission does not come back.
func TestEvictionRevivesNoGrant(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var c clock
		l := newLedger(&Config{MaxGrants: 6, MaxTags: 1, StalePrivateTTL: time.Hour}, grants.Open(grants.Config{}, time.Hour, 16))
		refused := make(map[Name]bool)
		draw := func(t *rapid.T) Name {
			ref := oci.Ref{Repository: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "repository")}
			return BlobName(ref, digest.Digest(fmt.Sprint(rapid.IntRange(0, 5).Draw(t, "blob"))))
		}
		t.Repeat(map[string]func(*rapid.T){
			"allow": func(t *rapid.T) {
				n := draw(t)
				l.allow("login", n, entry{permission: askedAt(c.now())})
				refused[n] = false
			},
			"refuse": func(t *rapid.T) {
				scope := draw(t).scope(rapid.SampledFrom([]Kind{repository, registry}).Draw(t, "scope"))
				l.refuse("login", scope, c.now())
				for n := range refused {
					refused[n] = refused[n] || n.scope(scope.Kind) == scope
				}
			},
			"ask": func(t *rapid.T) {
				n := draw(t)
				if _, ok := l.own("login", n); ok && refused[n] {
					t.Fatalf("%v is allowed again", n)
				}
			},
			"look at": func(t *rapid.T) { l.isUnknownTo("login", draw(t)) },
		})
	})
}

func TestSizeFromTheRegistryCountsMoreThanThatOfAManifest(t *testing.T) {
	var c clock
	l, n := newLedger(&Config{MaxGrants: 6, MaxTags: 1}, grants.Open(grants.Config{}, time.Hour, 16)), BlobName(app, digest.FromString("layer"))
	l.allow(anonymous, n, entry{permission: askedAt(c.now()), size: 5, confirmed: true})
	if g := l.allow(anonymous, n, entry{permission: askedAt(c.now()), size: 7, via: "manifest"}); g.size != 5 || !g.confirmed || g.via != "manifest" {
		t.Errorf("%+v", g)
	}
}

func TestPinnedRecordIsNotEvicted(t *testing.T) {
	r, pinned := New(Config{MaxGrants: 4, MaxTags: 4}, nil), TagName(app, "0")
	defer r.Close()
	r.records.pin(map[Name]Resolution{pinned: {}})
	for i := range 10 {
		r.learn(TagName(app, fmt.Sprint(i)), NewResolution(Target{Digest: "image"}, time.Now(), true), nil)
	}
	if n := len(r.records.all()); n != 5 || r.newestVersion(pinned).Digest != "image" {
		t.Errorf("%d records, the pinned one: %+v", n, r.newestVersion(pinned))
	}
}

func TestVouchPatterns(t *testing.T) {
	r := New(Config{MaxGrants: 1, MaxTags: 1, Vouch: []string{"h.example/team/*", "index.docker.io/library/a.b", "huggingface.co/org/*"}}, nil)
	defer r.Close()
	for ref, want := range map[oci.Ref]bool{
		app: true,
		{Registry: "h.example", Repository: "teams/app"}:   false,
		{Registry: "hxexample", Repository: "team/app"}:    false,
		{Registry: "docker.io", Repository: "library/a.b"}: true,
		{Registry: "docker.io", Repository: "library/a-b"}: false,
		oci.ModelRef("models/org/m"):                       true,
		oci.ModelRef("datasets/org/m"):                     false,
	} {
		if r.Vouches(ref) != want {
			t.Errorf("%v: want %t", ref, want)
		}
	}
}
