package tags

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/hostmirrors"
)

const (
	maxRecalled = 16 // of the trusted nodes, how many Recall asks besides the holders
	// youngerWait is how long Recall waits for a younger answer after the first one.
	youngerWait = time.Second
)

// Directory says which nodes hold what. The DHT implements it.
type Directory interface {
	Provide(key digest.Digest)
	Withdraw(key digest.Digest)
	// Find calls found with holders, one call at a time, and not after it has returned.
	Find(ctx context.Context, key digest.Digest, found func([]peer.AddrInfo)) error
}

// key returns the key of a tag in the Directory.
func (n Name) key() digest.Digest {
	sum := sha256.Sum256([]byte("meshd tag\x00" + n.String()))
	return digest.NewDigestFromBytes(digest.SHA256, sum[:])
}

// announce tells the Directory that this node knows a tag.
func (t *Tags) announce(n Name) {
	n = n.For(hostmirrors.NoRuntime) // all runtimes have the same key
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, ok := t.announced[n]; !ok {
		t.cfg.Directory.Provide(n.key())
	}
	t.announced[n] = time.Now()
}

// Announce tells the Directory all tags that this node knows, and withdraws the others. Call it at
// the start and from time to time.
func (t *Tags) Announce(known func() []Name) {
	begun := time.Now()
	for _, n := range known() {
		t.announce(n)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for n, at := range t.announced {
		if at.Before(begun) {
			t.cfg.Directory.Withdraw(n.key())
			delete(t.announced, n)
		}
	}
}

// Recall puts a question to the trusted nodes and to the believed holders of the tag, all at once. It
// returns the youngest answer.
func (t *Tags) Recall(ctx context.Context, q Question) (Answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan Answer)
	go func() {
		defer close(answers)
		t.askHolders(ctx, q, answers)
	}()
	youngest, ok := <-answers
	if !ok {
		return Answer{}, fmt.Errorf("ask about %s: %w", q.Name, ErrUnknown)
	}
	defer time.AfterFunc(youngerWait, cancel).Stop()
	for a := range answers {
		if a.At.After(youngest.At) {
			youngest = a
		}
	}
	return youngest, nil
}

// askHolders asks for Recall, and returns when all questions have ended.
func (t *Tags) askHolders(ctx context.Context, q Question, answers chan<- Answer) {
	var questions sync.WaitGroup
	defer questions.Wait()
	asked := make(map[peer.ID]bool)
	ask := func(nodes []peer.ID) {
		for _, id := range nodes {
			if asked[id] {
				continue
			}
			asked[id] = true
			questions.Go(func() {
				if a, err := t.askOne(ctx, id, q); err == nil {
					answers <- a
				}
			})
		}
	}
	ask(first(maxRecalled, q.Name, t.cfg.Trusted(ctx)))
	search, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	_ = t.cfg.Directory.Find(search, q.key(), func(holders []peer.AddrInfo) { // it fails only by its context
		ask(t.cfg.Believed(search, holders))
	})
}
