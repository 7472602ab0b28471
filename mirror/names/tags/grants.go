package tags

import (
	"cmp"
	"context"
	"errors"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/mirror/names"
)

// TellGrants implements names.Witnesses.
func (t *Tags) TellGrants(n names.Name, login names.Hash, refused bool) {
	if !n.Valid() {
		// A message cannot name a scope. So name a made-up tag in that scope, because the report
		// about any tag has the refusals of its scopes.
		n.Repository = cmp.Or(n.Repository, "any")
		n = names.TagName(n.Ref, "any")
	}
	about, now := topic{n, login}, summary{version: t.cfg.Resolver.Report(n).Version, lost: refused}
	last, told := t.news.told.Get(about)
	if told && last.summary == now && n.Kind == names.Blob {
		return // the news about its manifest renews the grant
	}
	t.news.add(about, now)
}

// tellGrants tells a witness that there is news about a login. The witness then asks this node for
// the grants.
func (t *Tags) tellGrants(ctx context.Context, to peer.ID, about topic) error {
	if to == t.network.ID() {
		return nil
	}
	q := t.newQuestion(about.Name, remembered, 0)
	q.Login = about.login
	q.AskBack = true
	_, err := t.send(ctx, to, q)
	return err
}

var (
	errNoReport = errors.New("the node did not report its grants")
	errGuessing = errors.New("untrusted nodes ask about too many credentials")
)

// hearGrants asks a member about the login of which it has news. An error means that the member
// should tell it again later.
func (t *Tags) hearGrants(ctx context.Context, from peer.ID, q names.Question) error {
	if !t.cfg.Resolver.SharesGrants() {
		return nil
	}
	if !t.mayAskAbout(ctx, from, q.Login) {
		return errGuessing
	}
	reports := t.askOne(ctx, from, q)
	if len(reports) == 0 {
		return errNoReport
	}
	t.cfg.Resolver.HearGrants(q, reports[0], t.believes(ctx, from))
	return nil
}

// These constants limit how many new logins all untrusted members together may ask about.
// Otherwise they could test passwords as fast as they can hash them.
const (
	newLoginsPerSecond = 4
	newLoginsBurst     = 256
	maxAskedLogins     = 4096
)

// askedLogins has the logins about which untrusted members have asked.
type askedLogins struct {
	known  *lru.Cache[names.Hash, struct{}]
	budget *rate.Limiter
}

func newAskedLogins() askedLogins {
	return askedLogins{lrucache.New[names.Hash, struct{}](maxAskedLogins), rate.NewLimiter(newLoginsPerSecond, newLoginsBurst)}
}

// mayAskAbout reports whether a member may hear or tell what the registry has said to a login.
func (t *Tags) mayAskAbout(ctx context.Context, from peer.ID, login names.Hash) bool {
	if login == (names.Hash{}) || !t.cfg.Resolver.SharesGrants() {
		return false
	}
	_, known := t.logins.known.Get(login)
	allowed := known || t.logins.budget.Allow()
	if allowed {
		t.logins.known.Add(login, struct{}{})
		return true
	}
	return t.believes(ctx, from)
}

func (t *Tags) believes(ctx context.Context, id peer.ID) bool {
	return len(t.cfg.Believed(ctx, []peer.AddrInfo{{ID: id}})) > 0
}

// retellGrants tells new witnesses about the logins of this run.
func (s *news) retellGrants(ctx context.Context, w, before witnesses, due time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, about := range s.told.Keys() {
		if about.login != (names.Hash{}) {
			s.post(ctx, pendingNews{about: about, due: due}, w.of(about.Name, before))
		}
	}
}
