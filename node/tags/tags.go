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
}

func (n Name) String() string { return n.Registry + "/" + n.Repository + ":" + n.Tag }

// Answer says which manifest a tag names, according to a registry's answer to an anonymous request.
type Answer struct {
	Digest digest.Digest
	At     time.Time // when the registry was asked, or a little earlier
}

// Config says whom to ask, and how to answer.
type Config struct {
	// Trusted returns the nodes whose answers this node uses. This node may be among them.
	Trusted func(ctx context.Context) []peer.ID
	// Lookup answers from this node's memory, or asks the registry if the last answer is older than
	// maxAge. It never asks other nodes.
	Lookup func(ctx context.Context, n Name, maxAge time.Duration) (Answer, error)
}

// Tags asks other nodes about tags and answers their questions.
type Tags struct {
	cfg  Config
	host host.Host
	life context.Context // ends with Close
	stop func()

	lookups *share.Slots                // questions of peers, by registry
	telling *share.Slots                // questions of Use, by registry
	used    *lru.Cache[Name, time.Time] // when the trusted nodes were last told that a tag is in use
}

// New returns Tags that answer other nodes from now on.
func New(cfg Config, h host.Host) *Tags {
	life, end := context.WithCancel(context.Background())
	t := &Tags{
		cfg: cfg, host: h, life: life, used: lrucache.New[Name, time.Time](maxUses),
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

// Ask returns what a trusted node says about a tag, if the registry told that at most maxAge ago.
func (t *Tags) Ask(ctx context.Context, n Name, maxAge time.Duration) (Answer, error) {
	errs := []error{ErrUnknown}
	for _, id := range t.nodesFor(ctx, n) {
		a, err := t.askOne(ctx, id, n, maxAge)
		if err == nil {
			return a, nil
		}
		errs = append(errs, err)
	}
	return Answer{}, fmt.Errorf("ask about %s: %w", n, errors.Join(errs...))
}

func (t *Tags) askOne(ctx context.Context, id peer.ID, n Name, maxAge time.Duration) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if id == t.host.ID() {
		return t.cfg.Lookup(ctx, n, maxAge)
	}
	return t.askPeer(ctx, id, n, maxAge)
}

// Use tells the trusted nodes that a public tag is in use, unless that was done lately. It does not
// wait for them.
func (t *Tags) Use(n Name) {
	if at, ok := t.used.Get(n); ok && time.Since(at) < useInterval {
		return
	}
	release, ok := t.telling.Try(n.Registry)
	if !ok {
		return // the next use tells them
	}
	t.used.Add(n, time.Now())
	go func() {
		defer release()
		for _, id := range t.nodesFor(t.life, n) {
			if _, err := t.askOne(t.life, id, n, useInterval); err != nil {
				log.Debugw("trusted node does not know a tag", "ref", n.String(), "peer", id, "err", err)
			}
		}
	}()
}

// nodesFor returns the trusted nodes to ask about a tag, the first in rank first.
func (t *Tags) nodesFor(ctx context.Context, n Name) []peer.ID {
	nodes := t.cfg.Trusted(ctx)
	rank := func(id peer.ID) string {
		sum := sha256.Sum256([]byte(n.String() + "\x00" + string(id)))
		return string(sum[:])
	}
	slices.SortFunc(nodes, func(a, b peer.ID) int { return cmp.Compare(rank(a), rank(b)) })
	return nodes[:min(askedNodes, len(nodes))]
}
