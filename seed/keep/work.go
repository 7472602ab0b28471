package keep

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/seed/preheat"
)

const (
	checkInterval = 5 * time.Minute // between two checks of an image that is ready
	firstRetry    = 5 * time.Second // after a failure; doubles each time, up to checkInterval
	maxRemoved    = 24 * time.Hour  // an image that is removed again and again comes back this often
	findTime      = 3 * time.Minute // for the registry's answer about a tag
	fetchTime     = time.Hour       // for one image
	maxReason     = 200             // bytes
	idLength      = 16              // of the result of ID

	// headStart is how long the work on an image holds up the next image of its registry.
	headStart     = 10 * time.Second
	maxRunning    = 4  // images of a registry that a node works on at once
	maxAllRunning = 16 // the same for all registries
)

// State says how far a node is with a wish.
type State string

// States of a wish at a node.
const (
	Waiting State = "waiting" // for other images, or for other nodes of the zone
	Working State = "working"
	Ready   State = "ready"
	Fetched State = "fetched" // its layers are in meshd's cache, but the host does not allow to unpack it
	Failed  State = "failed"  // and is tried again
)

// Report says how far this node is with a wish. Nodes send it to each other, so it names the image by
// an ID.
type Report struct {
	ID     string        `json:"id"`
	State  State         `json:"state"`
	Reason string        `json:"reason,omitempty"`
	Digest digest.Digest `json:"digest,omitempty"` // that is ready
}

// ID returns the ID of an image in reports.
func ID(image string) string {
	sum := sha256.Sum256([]byte(image))
	return hex.EncodeToString(sum[:idLength/2])
}

// task is a wish for this node.
type task struct {
	wish    Wish
	report  Report
	due     time.Time          // the next check
	failed  int                // times in a row
	removed int                // times that the image was ready, and then gone
	cancel  context.CancelFunc // nil unless the node works on it
	begun   time.Time          // when that work began
}

// assign makes a task for each wish that is for this node, and removes those of other wishes. The wishes
// of the configuration count first. mu is held, or k is new.
func (k *Keeper) assign() {
	tasks := make(map[string]*task)
	for _, w := range slices.Concat(k.set.list(), k.own) {
		if w.Ended || !k.concerns(w) {
			continue
		}
		t := k.tasks[w.Image]
		if t == nil || t.wish.Version != w.Version {
			t = &task{wish: w, report: Report{ID: ID(w.Image), State: Waiting}}
		}
		tasks[w.Image] = t
	}
	for image, t := range k.tasks {
		if tasks[image] == t {
			continue
		}
		if t.cancel != nil {
			t.cancel()
		}
		k.crashes.Forget(t.wish.name())
	}
	k.tasks = tasks
	signal(k.woken)
}

// concerns reports whether a wish is for this node.
func (k *Keeper) concerns(w Wish) bool {
	zone, ok := w.Scope.Zone()
	return w.Scope == preheat.ScopeAll || w.Scope == preheat.ScopeSeeds && k.cfg.Self.Seed || ok && zone == k.cfg.Self.Zone
}

// Reports returns a report on each wish for this node.
func (k *Keeper) Reports() []Report {
	k.mu.Lock()
	defer k.mu.Unlock()
	out := []Report{}
	for _, t := range k.inOrder() {
		out = append(out, t.report)
	}
	return out
}

// Wishes returns the wishes that have not ended, and those of this node's configuration.
func (k *Keeper) Wishes() []Wish {
	k.mu.Lock()
	defer k.mu.Unlock()
	out := slices.Clone(k.own)
	for _, w := range k.set.list() {
		own := slices.ContainsFunc(k.own, func(o Wish) bool { return o.Image == w.Image })
		if !w.Ended && !own {
			out = append(out, w)
		}
	}
	return out
}

// inOrder returns the tasks in the order in which all nodes work on them. mu is held.
func (k *Keeper) inOrder() []*task {
	s := make(set)
	for image, t := range k.tasks {
		s[image] = t.wish
	}
	var out []*task
	for _, w := range s.list() {
		out = append(out, k.tasks[w.Image])
	}
	return out
}

// work fulfils wishes until ctx ends.
func (k *Keeper) work(ctx context.Context) {
	select {
	case <-k.cfg.Settled:
	case <-ctx.Done():
		return
	}
	var running sync.WaitGroup
	defer running.Wait()
	for ctx.Err() == nil {
		wait := k.startDue(ctx, &running)
		select {
		case <-ctx.Done():
		case <-k.woken:
		case <-time.After(wait):
		}
	}
}

// startDue starts the tasks that are due and need not wait for others of their registry. It
// returns how long it takes until another one may start, unless a task ends before.
func (k *Keeper) startDue(ctx context.Context, running *sync.WaitGroup) time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	wait := checkInterval
	for _, t := range k.inOrder() {
		if t.cancel != nil {
			continue
		}
		if left := max(time.Until(t.due), k.headStartLeft(t.wish.registry())); left > 0 {
			wait = min(wait, left)
			continue
		}
		if release, ok := k.running.Try(t.wish.registry()); ok {
			ctx, cancel := context.WithCancel(ctx)
			t.cancel, t.begun = cancel, time.Now()
			running.Go(func() {
				k.fulfil(ctx, t)
				cancel()
				release()
				signal(k.woken)
			})
		}
	}
	return wait
}

// headStartLeft returns for how long the running tasks of a registry still hold up others. mu is
// held.
func (k *Keeper) headStartLeft(registry string) (left time.Duration) {
	for _, t := range k.tasks {
		if t.cancel != nil && t.wish.registry() == registry {
			left = max(left, headStart-time.Since(t.begun))
		}
	}
	return left
}

// fulfil checks whether this node has the image of a wish, and fetches it if not.
func (k *Keeper) fulfil(ctx context.Context, t *task) {
	var d digest.Digest
	var fetched bool
	err := k.crashes.Run(t.wish.name(), func() (err error) {
		d, fetched, err = k.try(ctx, t)
		return err
	})
	k.mu.Lock()
	defer k.mu.Unlock()
	t.cancel = nil
	if ctx.Err() != nil {
		return // the wish has ended, or the node stops
	}
	pause := t.end(d, fetched, err)
	if t.report.State == Ready && t.wish.Unpack && !k.cfg.Unpack {
		t.report.State, t.report.Reason = Fetched, "not unpacked: start meshd there with --runtime-socket"
	}
	t.due = time.Now().Add(pause*9/10 + rand.N(pause/5))
}

// end records the result of try, and returns how long to wait before the next one.
func (t *task) end(d digest.Digest, fetched bool, err error) time.Duration {
	if err != nil {
		log.Warnw("kept image not ready", "ref", t.wish.Image, "err", err)
		t.report.State, t.report.Reason = Failed, clip(err.Error())
		t.failed++
		return min(firstRetry<<min(t.failed-1, 10), checkInterval)
	}
	if fetched {
		log.Infow("kept image ready", "ref", t.wish.Image, "digest", d)
		if d == t.report.Digest {
			t.removed++
		}
	}
	t.failed, t.report.State, t.report.Reason, t.report.Digest = 0, Ready, "", d
	return min(checkInterval<<min(t.removed, 10), maxRemoved)
}

// try returns the digest of the image that is here at the end, and whether it had to be fetched.
func (k *Keeper) try(ctx context.Context, t *task) (d digest.Digest, fetched bool, err error) {
	r, err := t.wish.request()
	if err != nil {
		return "", false, err
	}
	r.Unpack = r.Unpack && k.cfg.Unpack
	find, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	r, here, err := k.images.Find(find, r)
	if err != nil || here {
		return r.Image.Digest, false, err
	}
	k.setState(t, Waiting)
	defer k.takeTurn(ctx, subjectOf(t.wish))()
	k.setState(t, Working)
	fetch, cancel := context.WithTimeout(ctx, fetchTime)
	defer cancel()
	return r.Image.Digest, true, k.images.FetchHere(fetch, r)
}

func (k *Keeper) setState(t *task, s State) {
	k.mu.Lock()
	defer k.mu.Unlock()
	t.report.State, t.report.Reason = s, ""
}

// clip shortens an error message for a report.
func clip(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxReason)], "") }
