package tags

import (
	"context"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// shareWith makes a node pull a private tag and tell a witness. It returns the question about that.
func (m *member) shareWith(witness *member) names.Question {
	m.site.push(name)
	m.site.RequireLogin(app.String(), "Bearer good")
	m.trust(witness)
	m.site.run(m, witness)
	_, _ = m.Manifest(m.site.ctx, names.Query{Name: name, Auth: "Bearer good", Head: true, Accept: oci.AcceptAll})
	time.Sleep(time.Minute)
	q := names.Question{Name: name}
	for _, about := range m.news.told.Keys() {
		if about.login != (names.Hash{}) {
			q.Login = about.login
		}
	}
	return q
}

func (m *member) learnsDigest(from *member, q names.Question) bool {
	return m.askOne(m.site.ctx, from.host.ID(), q)[0].Digest != ""
}

func TestWitnessTakesGrantsOnlyFromTrustedHosts(t *testing.T) {
	for _, trusted := range []bool{true, false} {
		inSite(t, func(_ *site, host, witness, asker *member) {
			if trusted {
				witness.trust(host)
			}
			if q := host.shareWith(witness); asker.learnsDigest(witness, q) != trusted {
				t.Errorf("the host is trusted: %t, but the witness acts otherwise", trusted)
			}
		})
	}
}

func TestUntrustedNodeCannotTryManyPasswords(t *testing.T) {
	inSite(t, func(_ *site, host, witness, guesser *member) {
		right := host.shareWith(witness)
		host.logins.known.Purge()
		for i := range 2 * newLoginsBurst {
			if guesser.learnsDigest(host, names.Question{Name: name, Login: names.Hash{byte(i), byte(i >> 8)}}) {
				t.Fatal("a wrong hash has revealed the digest")
			}
		}
		if guesser.learnsDigest(host, right) || !witness.learnsDigest(host, right) {
			t.Error("not exactly the trusted node gets a response")
		}
	})
}

// The Directory has no keys for blobs. The asker believes the host, but has not found it among its
// trusted nodes yet.
func TestNodeThatConfirmsAManifestIsAskedAboutItsBlobs(t *testing.T) {
	inSite(t, func(s *site, host, witness, asker *member) {
		login := host.shareWith(witness).Login
		manifest := names.ManifestName(app, host.askOne(s.ctx, host.host.ID(), names.Question{Name: name, Login: login})[0].Digest)
		host.announce(manifest)
		asker.trust(host)
		asker.cfg.Trusted = func(context.Context) []peer.ID { return nil }
		for _, n := range []names.Name{manifest, names.BlobName(app, image)} {
			if reports := asker.recall(s.ctx, names.Question{Name: n, Login: login}); len(reports) != 1 {
				t.Errorf("%d reports about %v, want that of the host", len(reports), n)
			}
		}
	})
}
