package names

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/internal/salted"
	"github.com/meshd-project/meshd/mirror/names/grants"
)

// permission says when a caller was last allowed to read something.
type permission struct {
	// at is when the registry last allowed it.
	at time.Time
	// asked is like at, but only for a response that can make a grant fresh.
	asked time.Time
	// borrowed is like at, for a blob whose manifest a client has got by a trusted node's record. It
	// lets that pull finish, and is neither saved nor reported.
	borrowed time.Time
}

func (p permission) newest() time.Time { return later(p.at, p.borrowed) }

// askedAt returns the permission that the registry has given to a request that was sent at this
// time.
func askedAt(at time.Time) permission { return permission{at: at, asked: at} }

// entry is what the registry has said to one caller about one name.
type entry struct {
	permission
	refused time.Time
	shared  time.Time // the last refusal that counts for other hosts too
	size    int64     // bytes, as the registry or a manifest told; -1 if unknown
	// confirmed means that the registry was asked for this very name, and not only for via.
	confirmed bool
	via       digest.Digest // the manifest that names the content, if any
	newToken  time.Time     // of a repository: when the caller last got a token for it
}

// Grant is a permission that no refusal has ended.
type Grant struct {
	entry
	holder   string         // the credentials that have it
	until    time.Time      // when it stops serving in an outage; zero for a pinned image
	stale    bool           // it serves because the registry does not respond
	forRange bool           // it is a result of AllowRange
	vouched  *vouchedReport // set if the grant comes from a trusted node, and not from the registry
}

// Size returns the size of the content in bytes, or -1.
func (g Grant) Size() int64 { return g.size }

// maxPage is the size of the largest error page that we expect. If a HEAD for a blob returns no
// more than this length, it may be the length of such a page.
const maxPage = 64 << 10

// sizeHint returns the size to tell the mesh, or -1.
func (g Grant) sizeHint() int64 {
	if g.confirmed && g.size <= maxPage {
		return -1 // the mesh finds out
	}
	return g.size
}

// ledger remembers the permissions and refusals of each caller. Of the two, the newer one counts.
// It is bounded and safe for concurrent use.
//
// Each use of an entry also uses the refusals for its repository and registry. So the cache never
// evicts such a refusal before the permissions that it has ended.
type ledger struct {
	cfg    *Config
	hasher salted.Hasher
	// logins has a second copy of the registry's own responses to credentials, together with those
	// of earlier runs and of other nodes. The method read merges logins and entries. A permission
	// that is only in logins never makes a grant fresh.
	logins *grants.Store

	mu      sync.Mutex // held to change an entry
	entries *lru.Cache[Hash, entry]
	// refusals has a second copy of the refusals to anonymous clients, which is saved for the next
	// run.
	refusals *lru.Cache[RefusalKey, time.Time]

	evictions atomic.Uint64              // from entries
	covered   *lru.Cache[Hash, coverage] // by the key of a manifest
}

// coverage describes the last call of cover for a manifest. Another call with the same coverage has
// nothing to add: it brings no newer permission, and no entry of the last call has been evicted.
type coverage struct {
	permission
	evictions uint64 // of the ledger, before the call
}

// maxCovered is for how many manifests the ledger keeps a coverage, about 250 bytes each.
const maxCovered = 1024

// RefusalKey identifies a refusal to anonymous clients.
type RefusalKey struct {
	Key   Hash // of the name or scope
	Local bool // it does not count for other hosts, see Resolver.refuse
}

func newLedger(cfg *Config, logins *grants.Store) *ledger {
	return &ledger{
		cfg: cfg, hasher: salted.New(), logins: logins, covered: lrucache.New[Hash, coverage](maxCovered),
		entries: lrucache.New[Hash, entry](cfg.MaxGrants), refusals: lrucache.New[RefusalKey, time.Time](cfg.MaxTags),
	}
}

func (l *ledger) key(auth string, n Name) Hash { return l.keyFor(auth, n.accessKey()) }

func (l *ledger) keyFor(auth string, name Hash) Hash {
	if auth == anonymous {
		return name
	}
	return l.hasher.Sum(auth, string(name[:]))
}

// refusalOf returns when exactly this name or scope was last refused.
func (l *ledger) refusalOf(auth string, n Name) time.Time { return l.raw(auth, n).refused }

// use is refusalOf that also keeps the entry from being evicted.
func (l *ledger) use(auth string, n Name) time.Time { return l.read(auth, n, l.entries.Get).refused }

func (l *ledger) savedRefusal(key Hash) time.Time {
	shared, _ := l.refusals.Get(RefusalKey{Key: key})
	local, _ := l.refusals.Get(RefusalKey{Key: key, Local: true})
	return later(shared, local)
}

// sharedRefusal is refusalOf for those refusals to anonymous clients that count for other hosts.
func (l *ledger) sharedRefusal(n Name) time.Time {
	saved, _ := l.refusals.Get(RefusalKey{Key: l.key(anonymous, n)})
	return later(saved, l.raw(anonymous, n).shared)
}

// refusedAt returns the time of the last refusal that counts for a name.
func (l *ledger) refusedAt(auth string, n Name) time.Time {
	at := later(l.use(auth, n), l.use(auth, n.scope(repository)), l.use(auth, n.scope(forbidden)))
	switch {
	case auth != anonymous:
		return later(at, l.use(auth, n.scope(registry)))
	case n.Model && n.Kind == Tag:
		return later(at, l.use(auth, n.scope(gate)))
	}
	return at
}

// isForbidden reports whether the registry has sent a caller a 403 in the repository of n, and has
// allowed it nothing there since. That 403 may be meant for this host's address, so what the
// registry says to other nodes cannot lift it.
func (l *ledger) isForbidden(auth string, n Name) bool {
	return !l.use(auth, n.scope(forbidden)).IsZero()
}

// raw returns an entry without regard to refusals.
func (l *ledger) raw(auth string, n Name) entry { return l.read(auth, n, l.entries.Peek) }

// read returns an entry from l.entries, merged with what is saved of it.
func (l *ledger) read(auth string, n Name, get func(Hash) (entry, bool)) entry {
	name := n.accessKey()
	e, ok := get(l.keyFor(auth, name))
	if auth == anonymous {
		e.refused = later(e.refused, l.savedRefusal(name))
		return e
	}
	if !ok {
		e.size = -1
	}
	saved := l.logins.Get(loginFor(auth, n), name)
	e.at = later(e.at, saved.Allowed)
	endedForAll := l.logins.Content(name).Refused
	e.refused = later(e.refused, saved.LastRefusal(), endedForAll)
	if n.Kind == forbidden && e.at.After(e.refused) {
		e.refused = time.Time{}
	}
	return e
}

// save records a response to credentials in l.logins.
func (l *ledger) save(auth string, n Name, e grants.Entry) {
	if auth != anonymous {
		l.logins.Put(loginFor(auth, n), n.accessKey(), e)
	}
}

// isUnknownTo reports whether the registry's last response to a caller about a name was a
// refusal of that very name.
func (l *ledger) isUnknownTo(auth string, n Name) bool {
	e := l.raw(auth, n)
	return e.refused.After(e.at)
}

// own returns the grant of exactly these credentials. ok reports whether it may serve in an outage.
func (l *ledger) own(auth string, n Name) (g Grant, ok bool) {
	g = Grant{entry: l.raw(auth, n), holder: auth}
	refused := l.refusedAt(auth, n)
	if !refused.IsZero() && !g.newest().After(refused) || l.isForbidden(auth, n) {
		return Grant{}, false
	}
	if !g.asked.After(refused) {
		g.asked = time.Time{}
	}
	g.until = g.newest().Add(l.cfg.staleFor(auth))
	return g, age(g.until) < 0
}

// fresh returns a grant that is new enough to be used without asking the registry.
func (l *ledger) fresh(auth string, n Name) (Grant, bool) {
	g, _ := l.own(auth, n)
	if auth != anonymous && g.asked.Before(l.raw(auth, n.scope(repository)).newToken) {
		return g, false
	}
	return g, age(g.asked) < l.cfg.GrantTTL
}

// stale returns a grant that may serve in an outage: the caller's own, or that of anonymous clients.
func (l *ledger) stale(auth string, n Name) (Grant, bool) {
	g, ok := l.own(auth, n)
	if !ok && auth != anonymous {
		g, ok = l.own(anonymous, n)
		ok = ok && !l.refusalOf(auth, n).After(g.newest())
	}
	g.stale = true
	return g, ok
}

// allow records a permission. A size from the registry's own response replaces a size that a
// manifest claims.
func (l *ledger) allow(auth string, n Name, add entry) Grant {
	if add.via == "" {
		l.save(auth, n, grants.Entry{Allowed: add.at})
	}
	g := Grant{holder: auth, entry: l.change(l.key(auth, n), func(e *entry) {
		newer := !add.at.Before(e.at)
		sizeIsBetter := add.confirmed || newer && !e.confirmed
		if add.size >= 0 && (e.size < 0 || sizeIsBetter) {
			e.size = add.size
		}
		if add.via != "" && (newer || e.via == "") {
			e.via = add.via
		}
		e.permission = permission{later(e.at, add.at), later(e.asked, add.asked), later(e.borrowed, add.borrowed)}
		e.confirmed = e.confirmed || add.confirmed
	})}
	l.refusedAt(auth, n) // keeps the refusals from being evicted before this permission
	return g
}

// cover extends the permission for a manifest to the blobs that it lists, except those that the
// registry has refused by name. The manifests of an index get no permission. Their entries only say
// which index names them.
func (l *ledger) cover(auth string, ref oci.Ref, doc Document, p permission) {
	if len(doc.Summary.Parts) == 0 { // after a HEAD, the bytes may still come
		return
	}
	key := l.key(auth, ManifestName(ref, doc.Digest))
	now := coverage{p, l.evictions.Load()}
	if last, ok := l.covered.Get(key); ok && last == now {
		return
	}
	for _, part := range doc.Summary.Parts {
		n := partName(ref, part)
		add := entry{size: part.Size, via: doc.Digest}
		if n.Kind == Blob && !l.isUnknownTo(auth, n) {
			add.permission = p
		}
		l.allow(auth, n, add)
	}
	l.covered.Add(key, now)
}

// indexOf returns the index in which a caller has found a manifest. For any other name, it returns n.
func (l *ledger) indexOf(auth string, n Name) Name {
	via := cmp.Or(l.raw(auth, n).via, l.raw(anonymous, n).via)
	if n.Kind != Manifest || via == "" {
		return n
	}
	return ManifestName(n.Ref, via)
}

// refuse records a refusal for a name or a scope. It does nothing if at is zero.
func (l *ledger) refuse(auth string, n Name, at time.Time) {
	switch {
	case at.IsZero():
	case auth == anonymous:
		l.refuseAnonymous(RefusalKey{Key: l.key(auth, n)}, at)
	default:
		l.refuseLogin(auth, n, refusalAt(at, false))
	}
}

// refusalAt returns the entry for a refusal of credentials. A local refusal does not count for
// other hosts.
func refusalAt(at time.Time, local bool) grants.Entry {
	if local {
		return grants.Entry{RefusedHere: at}
	}
	return grants.Entry{Refused: at}
}

func (l *ledger) refuseLogin(auth string, n Name, refusal grants.Entry) {
	l.refuseUnsaved(auth, n, refusal.LastRefusal())
	l.save(auth, n, refusal)
}

func (l *ledger) refuseUnsaved(auth string, n Name, at time.Time) {
	l.change(l.key(auth, n), func(e *entry) { e.refuse(at) })
}

func (l *ledger) refuseAnonymous(key RefusalKey, at time.Time) {
	l.change(key.Key, func(e *entry) {
		e.refuse(at)
		if !key.Local {
			e.shared = later(e.shared, at)
		}
		saved, _ := l.refusals.Peek(key)
		l.refusals.Add(key, later(saved, at))
	})
}

func (e *entry) refuse(at time.Time) {
	e.refused = later(e.refused, at)
	e.confirmed = e.confirmed && e.at.After(at)
}

// dropRefusal takes back the refusal of a scope to anonymous clients, if it is older than a
// permission. It reports whether it did.
func (l *ledger) dropRefusal(scope Name, allowed time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if refused := l.refusalOf(anonymous, scope); refused.IsZero() || !allowed.After(refused) {
		return false
	}
	key := l.key(anonymous, scope)
	l.entries.Remove(key)
	l.refusals.Remove(RefusalKey{Key: key})
	l.refusals.Remove(RefusalKey{Key: key, Local: true})
	return true
}

func (l *ledger) change(key Hash, edit func(*entry)) entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	e, ok := l.entries.Peek(key)
	if !ok {
		e.size = -1
	}
	edit(&e)
	if evicted := l.entries.Add(key, e); evicted {
		l.evictions.Add(1)
	}
	return e
}

// expire drops the cached response for a name, so that the registry is asked again. The record stays.
func (l *ledger) expire(auth string, n Name) {
	l.change(l.key(auth, n), func(e *entry) { e.asked = time.Time{} })
}
