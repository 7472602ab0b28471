package access

import (
	"context"
	"regexp"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/salted"
	"github.com/meshd-project/meshd/seed/origin"
)

var log = logging.Logger("meshd/mirror")

// Config has the times and limits of the rules, as mirror.Config describes them. It has no defaults.
type Config struct {
	GrantTTL, RefusalTTL      time.Duration
	StaleTTL, StalePrivateTTL time.Duration
	Patience                  time.Duration // for one answer of the registry
	MaxGrants                 int
	Vouch                     []string
	// Renew asks the registry about a manifest that the caller could read before, and reports the
	// answer. That renews the grants for all parts of the manifest with one question.
	Renew func(ctx context.Context, c Caller, manifest digest.Digest)
}

// Registry is the way to the registries. Implementations are safe for concurrent use.
type Registry interface {
	// AskBlob asks whether the credentials may read a blob. final404 is as in origin.Request.
	AskBlob(ctx context.Context, ref oci.Ref, d digest.Digest, authorization string, final404 bool) (size int64, err error)
	// Sent reports whether the registry has just sent a blob for these credentials.
	Sent(ref oci.Ref, d digest.Digest, authorization string) bool
	// Waiting returns a 429 if that is why a registry seems to be silent, else nil.
	Waiting(registry string) error
	// Answers reports whether a registry answers at /v2/.
	Answers(ctx context.Context, registry string) bool
}

// Rules decides which client may read which manifest or blob. It is safe for concurrent use.
type Rules struct {
	*grants
	cfg    Config
	origin Registry
	stats  struct{ GrantHits, StaleGrants, OriginAsks, Coalesced, Refusals atomic.Int64 }

	denials      *lru.Cache[salted.Hash, denial]
	outages      *lru.Cache[oci.Ref, time.Time]  // when each repository may be asked about again
	throttled    *lru.Cache[salted.Hash, denial] // the same for a 429, which concerns one caller
	limits       *lru.Cache[limitKey, time.Time] // the last 429 to an anonymous request
	loggedIn     *lru.Cache[oci.Ref, time.Time]  // the last grant of a manifest to a login
	repositories *lru.Cache[oci.Ref, visibility]
	// held are the private blobs that a registry has in a repository, as it has said to somebody.
	held *lru.Cache[salted.Hash, struct{}]

	vouch *regexp.Regexp
	words *lru.Cache[wordKey, partWord]

	asks     *origin.Calls[salted.Hash, Grant]
	renewals *renewals
	// patience is how long a client with a stale grant waits for the registry's new answer.
	patience time.Duration
	// logOutage logs that an answer has served in the registry's place.
	logOutage func(msg string, keysAndValues ...any)
}

// The most entries that the caches may have.
const (
	maxDenials      = 4096
	maxOutages      = 1024
	maxRepositories = 4096
	maxHeld         = 1 << 16
)

const (
	// StalePatience is long enough to give up a silent address of the registry, after 5 s, and to try
	// the next one.
	StalePatience = 8 * time.Second
	// publicPatience is how long a private blob may wait for the answer whether it is public.
	publicPatience = 15 * time.Second
	// OutageTTL is how long a registry is not asked about a repository again after it could not
	// answer. Stale grants serve meanwhile. The registry is still asked about its other
	// repositories, which may work.
	OutageTTL = 5 * time.Second

	// After the registry said that a repository is public, it is not asked again for PublicTTL;
	// after it said private, for PrivateTTL.
	PublicTTL  = 5 * time.Minute
	PrivateTTL = time.Minute
)

// Caller is a client's credentials together with the repository that it wants to read.
type Caller struct {
	Ref  oci.Ref
	Auth string // the client's Authorization, "" if anonymous
}

// Anonymous returns the same caller without credentials.
func (c Caller) Anonymous() Caller { return Caller{Ref: c.Ref} }

// New returns rules that have no answer of a registry yet. It starts no goroutine.
func New(cfg Config, from Registry) *Rules {
	return &Rules{
		grants: newGrants(cfg, salted.New()), cfg: cfg, origin: from, logOutage: log.Infow,
		denials:      lrucache.New[salted.Hash, denial](maxDenials),
		outages:      lrucache.New[oci.Ref, time.Time](maxOutages),
		repositories: lrucache.New[oci.Ref, visibility](maxRepositories),
		throttled:    lrucache.New[salted.Hash, denial](maxOutages),
		limits:       lrucache.New[limitKey, time.Time](maxRepositories),
		loggedIn:     lrucache.New[oci.Ref, time.Time](maxRepositories),
		vouch:        compileVouch(cfg.Vouch), words: lrucache.New[wordKey, partWord](cfg.MaxGrants),
		held: lrucache.New[salted.Hash, struct{}](maxHeld),
		asks: origin.NewCalls[salted.Hash, Grant](), patience: StalePatience, renewals: newRenewals(cfg.GrantTTL),
	}
}

// Close cancels the questions to registries, and waits until their goroutines have ended.
func (a *Rules) Close() {
	a.renewals.close()
	a.asks.Close()
}

// Stats has the counters of mirror.Stats that concern the rules.
type Stats struct{ GrantHits, StaleGrants, OriginAsks, Coalesced, Refusals, Grants int64 }

// Stats returns the counters.
func (a *Rules) Stats() Stats {
	s := &a.stats
	return Stats{s.GrantHits.Load(), s.StaleGrants.Load(), s.OriginAsks.Load(), s.Coalesced.Load(), s.Refusals.Load(), int64(a.known.Len())}
}
