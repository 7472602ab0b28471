package names

import (
	"cmp"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/internal/salted"
	"github.com/meshd-project/meshd/mirror/names/grants"
)

var log = logging.Logger("meshd/mirror")

// Config has the times and limits, as mirror.Config describes them. It has no defaults.
type Config struct {
	GrantTTL, RefusalTTL      time.Duration
	StaleTTL, StalePrivateTTL time.Duration
	TagTTL, TagShare          time.Duration
	Timeout                   time.Duration // for one response of the registry
	ManifestMax               int64
	MaxGrants, MaxTags        int
	Vouch                     []string
	DefaultRegistry           string
	Allowed                   func(registry string) bool // may be nil
	Grants                    grants.Config
}

// servesPrivate reports whether private images work in an outage.
func (c *Config) servesPrivate() bool { return c.StalePrivateTTL > c.GrantTTL }

// staleFor returns for how long a permission to these credentials serves in an outage.
func (c *Config) staleFor(auth string) time.Duration {
	if auth == anonymous {
		return c.StaleTTL
	}
	return c.StalePrivateTTL
}

// maxAge returns how old another node's report may be in an outage. It is 0 if such reports do not
// count.
func (c *Config) maxAge() time.Duration {
	if c.StaleTTL <= c.GrantTTL {
		return 0
	}
	return c.StaleTTL
}

// The most entries that the caches may have.
const (
	maxDenials      = 4096
	maxOutages      = 1024
	maxRepositories = 4096
	maxSavedGrants  = 1 << 17
)

// Resolver decides what a name means, and whether a client may have it. It is safe for concurrent
// use.
type Resolver struct {
	cfg        Config
	registries Registries
	hub        Hub // nil without models
	joined     atomic.Pointer[Mesh]
	vouch      *regexp.Regexp
	hasher     salted.Hasher
	grants     *grants.Store
	stats      counters
	logOutage  func(msg string, keysAndValues ...any) // an outage check logs nothing

	knowledge
	failures
	calls

	started        time.Time
	clock          clock
	lookups        atomic.Uint64 // numbers the lookups that are not shared
	unmigrated     []Record      // from Restore until Join
	changed        chan struct{}
	upkeepDue      chan struct{} // gets a value when Run should not wait for its next round
	budgets        *budgets
	vouchedReports *lru.Cache[Name, vouchedReport]
	recalls        *lru.Cache[Question, cachedReports]
	checkedIndexes *lru.Cache[Hash, time.Time]  // see checkPlatforms
	rechecks       *lru.Cache[Name, struct{}]   // only credentials got a response for them; Run asks whether they are public
	onlyLacksRight *lru.Cache[Hash, time.Time]  // when a password passed its test after a repository had refused it
	heardLists     *lru.Cache[Name, Resolution] // the newest known version of lists that this node has not read
	stocks         *lru.Cache[salted.Hash, stock]
	summaries      *lrucache.Sized[digest.Digest, oci.Summary] // of manifests that matched their digests
	attested       atomic.Bool                                 // see NeedsAttestations
	uncovered      uncovered
	pinChanges     sync.Mutex // held from reading the list of pins until the records follow it
}

// knowledge is what the registries have said. An OutageCheck works on a copy.
type knowledge struct {
	ledger         *ledger
	records        *records
	private        *lru.Cache[Name, Document]     // the last private manifests, in case the disk is full
	visible        *lru.Cache[Name, visibility]   // whether the blobs of a manifest are public
	opened         *lru.Cache[oci.Ref, time.Time] // the last permission to anonymous clients
	usedRegistries *lru.Cache[string, struct{}]   // see Record.Direct
	readable       *lru.Cache[Hash, struct{}]     // the repositories that this node has read, and the registries that have responded
}

// New returns a resolver that asks only the registries, until Join. Close it after use.
func New(cfg Config, from Registries) *Resolver {
	return newResolver(cfg, from, grants.Open(cfg.Grants, max(cfg.StaleTTL, cfg.StalePrivateTTL), maxSavedGrants))
}

func newResolver(cfg Config, from Registries, saved *grants.Store) *Resolver {
	r := &Resolver{
		cfg: cfg, registries: from, vouch: compileVouch(cfg.Vouch), hasher: salted.New(), logOutage: log.Infow,
		failures: newFailures(), calls: newCalls(cfg.GrantTTL), budgets: newBudgets(), grants: saved, started: time.Now(),
		changed:        make(chan struct{}, 1),
		upkeepDue:      make(chan struct{}, 1),
		vouchedReports: lrucache.New[Name, vouchedReport](cfg.MaxGrants),
		recalls:        lrucache.New[Question, cachedReports](maxOutages),
		checkedIndexes: lrucache.New[Hash, time.Time](cfg.MaxTags),
		rechecks:       lrucache.New[Name, struct{}](cfg.MaxTags),
		stocks:         lrucache.New[salted.Hash, stock](maxOutages),
		summaries:      lrucache.NewSized[digest.Digest, oci.Summary](maxSummaryBytes),
		onlyLacksRight: lrucache.New[Hash, time.Time](maxDenials),
		heardLists:     lrucache.New[Name, Resolution](cfg.MaxTags),
	}
	r.knowledge = knowledge{
		ledger: newLedger(&r.cfg, saved), records: newRecords(cfg.MaxTags), private: lrucache.New[Name, Document](maxPrivates),
		visible:        lrucache.New[Name, visibility](maxRepositories),
		opened:         lrucache.New[oci.Ref, time.Time](cfg.MaxGrants),
		usedRegistries: lrucache.New[string, struct{}](maxRepositories), readable: lrucache.New[Hash, struct{}](2 * cfg.MaxTags),
	}
	r.Join(Mesh{})
	return r
}

// Join gives the resolver its disk and its peers. Clients may be using it already.
func (r *Resolver) Join(m Mesh) {
	m.Disk = cmp.Or[Disk](m.Disk, alone{})
	m.Content = cmp.Or[Content](m.Content, alone{})
	m.Inventory = cmp.Or[Inventory](m.Inventory, alone{})
	m.Witnesses = cmp.Or[Witnesses](m.Witnesses, alone{})
	m.Pins = cmp.Or[Pins](m.Pins, alone{})
	r.joined.Store(&m)
	r.migrate()
}

func (r *Resolver) mesh() *Mesh { return r.joined.Load() }

// Close cancels the questions to registries, waits until their goroutines have ended, and saves
// the grants.
func (r *Resolver) Close() {
	r.endCalls()
	r.grants.Close()
}

func (r *Resolver) endCalls() {
	r.renewals.close()
	r.asks.Close()
}

type counters struct{ grantHits, staleGrants, staleTags, tagHits, originAsks, coalesced, refusals atomic.Int64 }

// Stats has those counters of mirror.Stats that concern the resolver.
type Stats struct{ GrantHits, StaleGrants, StaleTags, TagHits, OriginAsks, Coalesced, Refusals, Grants int64 }

// Stats returns the counters.
func (r *Resolver) Stats() Stats {
	s := &r.stats
	return Stats{
		s.grantHits.Load(), s.staleGrants.Load(), s.staleTags.Load(), s.tagHits.Load(), s.originAsks.Load(), s.coalesced.Load(), s.refusals.Load(),
		int64(r.ledger.entries.Len()),
	}
}
