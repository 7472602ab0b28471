package tags

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/hostmirrors"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/share"
	"github.com/opencontainers/go-digest"
)

var log = logging.Logger("meshd/tags")

const (
	askedNodes = 2               // trusted nodes that are asked about a tag, one after the other
	askTimeout = 5 * time.Second // for one node
	maxStreams = 1024            // streams of peers served at the same time: a rollout asks at once
	maxLookups = 768             // of those, how many may wait for one registry

	// While a tag is in use, the trusted nodes are told so once in useInterval.
	useInterval   = 10 * time.Minute
	maxUses       = 4096 // tags that are remembered as told
	maxTelling    = 16   // questions of Use about one registry under way at the same time
	maxAllTelling = 64   // the same for all registries
)

// Name is a tag of a repository.
type Name struct {
	Registry, Repository, Tag string
	// Runtime is the client on this host whose mirrors may name the tag. It is not sent: the hashes of
	// the mirrors are.
	Runtime hostmirrors.Runtime
}

// For returns n with this Runtime.
func (n Name) For(runtime hostmirrors.Runtime) Name {
	n.Runtime = runtime
	return n
}

func (n Name) String() string { return n.Registry + "/" + n.Repository + ":" + n.Tag }

// Kind says from what a node may answer a question.
type Kind string

// The kinds. Nodes of earlier releases take each for Current, and know no names for the last three.
const (
	Current    Kind = ""           // from memory, or else by asking the registry
	Remembered Kind = "remembered" // from memory only

	// For repositories that the operator vouches for, private ones too:

	Learn  Kind = "learn"  // like Current, with the node's own login
	Held   Kind = "held"   // from the images that the node holds
	Pinned Kind = "pinned" // from those that it has pinned or keeps
)

// Question asks which manifest a tag names.
type Question struct {
	Name
	MaxAge time.Duration // of the registry's answer
	Kind   Kind
}

// Answer says which manifest a tag names, according to a registry's answer.
type Answer struct {
	Digest  digest.Digest
	At      time.Time // when the registry was asked, or a little earlier
	From    peer.ID   // who has answered; Lookup need not set it
	Private bool      // the mesh has the image under its private names
}

// Config says whom to ask, and how to answer.
type Config struct {
	// Trusted returns a few nodes whose answers this node uses, the same on all nodes. This node may be
	// among them.
	Trusted func(ctx context.Context) []peer.ID
	// Believed returns those of some nodes whose answers this node uses.
	Believed func(ctx context.Context, nodes []peer.AddrInfo) []peer.ID
	// Seeds returns the seeds of the mesh.
	Seeds func() []peer.AddrInfo
	// Directory finds the nodes that know a tag.
	Directory Directory
	// Lookup answers for this node. It never asks other nodes.
	Lookup func(ctx context.Context, q Question) (Answer, error)
	// Take remembers what a believed node has said after ErrUnlisted. If it is nil, no node is asked.
	Take func(Name, Answer)
	// Mirrors returns the URLs of the mirrors that name a tag for its Runtime. It may be nil.
	Mirrors func(Name) []string
}

// Tags asks other nodes about tags and answers their questions.
type Tags struct {
	cfg  Config
	host host.Host
	life context.Context // ends with Close
	stop func()

	lookups *share.Slots          // questions of peers, by registry
	telling *share.Slots          // questions of Use, by registry
	used    *lru.Cache[Name, use] // what the trusted nodes were last told

	mu        sync.Mutex         // guards announced, and orders the calls of Provide and Withdraw
	announced map[Name]time.Time // when each was last announced
}

// use says when a tag was used, and which manifest it named.
type use struct {
	at     time.Time
	digest digest.Digest
}

// New returns Tags that answer other nodes from now on.
func New(cfg Config, h host.Host) *Tags {
	life, end := context.WithCancel(context.Background())
	t := &Tags{
		cfg: cfg, host: h, life: life, announced: make(map[Name]time.Time), used: lrucache.New[Name, use](maxUses),
		lookups: share.New(maxStreams, maxLookups), telling: share.New(maxAllTelling, maxTelling),
	}
	stopAnswers := ask.Serve(h, Protocol, maxStreams, askTimeout, t.answer)
	t.stop = sync.OnceFunc(func() {
		stopAnswers()
		end()
		t.telling.Close()
	})
	return t
}

// Close stops answering other nodes, and waits until all questions have ended.
func (t *Tags) Close() error {
	t.stop()
	return nil
}

// ErrUnknown means that no trusted node has told what a tag names.
var ErrUnknown = errors.New("no trusted node knows the tag")

// ErrUnlisted is the error of Config.Lookup if this node may not ask a registry.
var ErrUnlisted = errors.New("registry is not listed")

// Ask returns what a trusted node says about a tag, if the registry told that at most maxAge ago.
func (t *Tags) Ask(ctx context.Context, n Name, maxAge time.Duration) (Answer, error) {
	errs := []error{ErrUnknown}
	for _, id := range first(askedNodes, n, t.cfg.Trusted(ctx)) {
		a, err := t.askOne(ctx, id, Question{Name: n, MaxAge: maxAge})
		if err == nil {
			return a, nil
		}
		errs = append(errs, err)
	}
	return Answer{}, fmt.Errorf("ask about %s: %w", n, errors.Join(errs...))
}

func (t *Tags) askOne(ctx context.Context, id peer.ID, q Question) (a Answer, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if id == t.host.ID() {
		a, err = t.cfg.Lookup(ctx, q)
	} else {
		a, err = t.askPeer(ctx, id, q)
	}
	a.From = id
	return a, err
}

// Use announces a tag, and tells some trusted nodes and trusted seeds that it is in use, unless that
// was done lately. d is what it names, or "". Use does not wait.
func (t *Tags) Use(n Name, d digest.Digest, kind Kind) {
	t.announce(n)
	if last, ok := t.used.Get(n); ok && time.Since(last.at) < useInterval && (d == "" || d == last.digest) {
		return
	}
	release, ok := t.telling.Try(n.Registry)
	if !ok {
		return // the next use tells them
	}
	t.used.Add(n, use{time.Now(), d})
	go func() {
		defer release()
		nodes := append(first(askedNodes, n, t.cfg.Trusted(t.life)), first(askedNodes, n, t.cfg.Believed(t.life, t.cfg.Seeds()))...)
		for _, id := range first(len(nodes), n, nodes) {
			switch a, err := t.askOne(t.life, id, Question{n, useInterval, kind}); {
			case err != nil:
				log.Debugw("trusted node does not know a tag", "ref", n.String(), "peer", id, "err", err)
			case d != "" && a.Digest != d: // the tag has moved, so the node has to ask the registry again
				_, _ = t.askOne(t.life, id, Question{n, 0, kind})
			}
		}
	}()
}

// first returns up to count different nodes, those that rank first for a tag. It changes nodes.
func first(count int, n Name, nodes []peer.ID) []peer.ID {
	rank := func(id peer.ID) string {
		sum := sha256.Sum256([]byte(n.String() + "\x00" + string(id)))
		return string(sum[:])
	}
	slices.SortFunc(nodes, func(a, b peer.ID) int { return cmp.Compare(rank(a), rank(b)) })
	nodes = slices.Compact(nodes)
	return nodes[:min(count, len(nodes))]
}
