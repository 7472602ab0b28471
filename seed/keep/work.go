package keep

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/seed/preheat"
)

const (
	checkInterval = 5 * time.Minute // between two checks of an image that is ready
	firstRetry    = 5 * time.Second // after a failure; doubles each time, up to checkInterval
	findTime      = 3 * time.Minute // for the registry's answer about a tag
	fetchTime     = time.Hour       // for one image
	maxReason     = 1000            // bytes
	maxReasons    = 32 << 10        // bytes of all together: reports have to fit into one message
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
	Skipped State = "skipped" // the host cannot run the image
)

// Report says how far this node is with a wish. Nodes send it to each other, so it names the image by
// an ID.
type Report struct {
	ID     string        `json:"id"`
	State  State         `json:"state"`
	Reason string        `json:"reason,omitempty"` // with Ready: a note, see preheat.Node
	Digest digest.Digest `json:"digest,omitempty"` // that is ready
}

// ID returns the ID of an image in reports.
func ID(image string) string {
	sum := sha256.Sum256([]byte(image))
	return hex.EncodeToString(sum[:idLength/2])
}

// task is the work of this node for an image.
type task struct {
	wish    Wish            // all wishes for the image that concern this node, combined
	request preheat.Request // what this node does of it
	report  Report
	due     time.Time          // the next check
	failed  int                // times in a row
	cancel  context.CancelFunc // nil unless the node works on it
	begun   time.Time          // when that work began

	priority priority // of the next check
	last     result   // unlike report, it does not change while the node tries again
}

// priority says whether a check that is due waits for those of other images.
type priority int

const (
	inOrder priority = iota
	urgent           // a job has fetched the image, and waits for the check
)

// result is the outcome of one check of an image. The zero value means that there is none yet.
type result struct {
	begun   time.Time
	digest  digest.Digest  // that the name stands for
	blobs   []preheat.Want // see Images.Has
	missing bool           // the image was not here, so an error is from fetching it
	note    string         // of Images.FetchHere
	err     error
}

func (r result) succeeded() bool { return !r.begun.IsZero() && r.err == nil }

// assign makes a task for each image that is wished for this node, and removes all others. mu is
// held, or k is new.
func (k *Keeper) assign() {
	wishes := make(map[string]Wish)
	for _, w := range slices.Concat(k.own, k.set.live()) {
		if !k.Concerns(w) {
			continue
		}
		if older, ok := wishes[w.Image]; ok {
			w = w.and(older)
		}
		wishes[w.Image] = w
	}
	tasks := make(map[string]*task)
	for image, w := range wishes {
		if t := k.tasks[image]; t != nil && reflect.DeepEqual(t.wish, w) {
			tasks[image] = t
			continue
		}
		r, _ := w.request() // all wishes were validated, and FetchHere does so again
		r.Unpack = r.Unpack && k.cfg.Unpack
		tasks[image] = &task{wish: w, request: r, report: Report{ID: ID(image), State: Waiting}}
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
	k.noteProgress()
	signal(k.woken)
	signal(k.held)
}

// and combines w with an older wish for the same image. The result asks for everything that either
// does.
func (w Wish) and(older Wish) Wish {
	w.Unpack = w.Unpack || older.Unpack
	if len(w.Platforms) == 0 && len(older.Platforms) == 0 {
		return w
	}
	all := slices.Concat(w.Platforms, older.Platforms)
	if len(w.Platforms) == 0 || len(older.Platforms) == 0 {
		all = append(all, preheat.HostPlatform())
	}
	slices.Sort(all)
	if w.Platforms = slices.Compact(all); preheat.CheckPlatforms(w.Platforms) != nil { // too many, or all
		w.Platforms = []string{preheat.AllPlatforms}
	}
	return w
}

// Concerns reports whether a wish is for this node.
func (k *Keeper) Concerns(w Wish) bool {
	zone, ok := w.Scope.Zone()
	return w.Scope == preheat.ScopeAll || w.Scope == preheat.ScopeSeeds && k.cfg.Self.Seed || ok && zone == k.cfg.Self.Zone
}

// Reports returns a report on each wish for this node.
func (k *Keeper) Reports() []Report {
	k.mu.Lock()
	defer k.mu.Unlock()
	reasons := 0
	for _, t := range k.tasks {
		if t.report.Reason != "" {
			reasons++
		}
	}
	out := []Report{}
	for _, t := range k.inOrder() {
		r := t.report
		r.Reason = preheat.Shorten(r.Reason, max(16, min(maxReason, maxReasons/max(reasons, 1))))
		out = append(out, r)
	}
	return out
}

// Wishes returns the wishes of this node's configuration, and then the others that have not ended.
func (k *Keeper) Wishes() []Wish {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Concat(k.own, k.set.live())
}

// inOrder returns the tasks in the order in which all nodes work on them. mu is held.
func (k *Keeper) inOrder() []*task {
	return slices.SortedFunc(maps.Values(k.tasks), func(a, b *task) int { return oldestFirst(a.wish, b.wish) })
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
		if t.priority == urgent {
			k.start(ctx, running, t, func() {})
			continue
		}
		if left := max(time.Until(t.due), k.headStartLeft(t.wish.registry())); left > 0 {
			wait = min(wait, left)
			continue
		}
		if release, ok := k.running.Try(t.wish.registry()); ok {
			k.start(ctx, running, t, release)
		}
	}
	return wait
}

// start begins the work on a task, and calls release when it has ended. mu is held.
func (k *Keeper) start(ctx context.Context, running *sync.WaitGroup, t *task, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	t.cancel, t.begun = cancel, time.Now()
	t.priority = inOrder
	running.Go(func() {
		k.fulfil(ctx, t)
		cancel()
		release()
		signal(k.woken)
	})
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

// fulfil checks whether this node has the image of a task, and fetches it if not.
func (k *Keeper) fulfil(ctx context.Context, t *task) {
	var res result
	err := k.crashes.Run(t.wish.name(), func() error {
		res = k.try(ctx, t)
		return res.err
	})
	res.err = err // crashes.Run may not have called try
	k.mu.Lock()
	defer k.mu.Unlock()
	t.cancel = nil
	if ctx.Err() != nil {
		return // the wish has ended, or the node stops
	}
	before := t.report.Digest
	pause := t.end(res)
	k.noteProgress()
	if t.report.Digest != before {
		signal(k.held)
	}
	t.due = time.Now().Add(pause*9/10 + rand.N(pause/5))
}

// end records the result of try, and returns how long to wait before the next one.
func (t *task) end(res result) time.Duration {
	res.begun = t.begun
	t.last = res
	err := res.err
	switch r := &t.report; {
	case errors.Is(err, preheat.ErrSkipped):
		r.State, r.Reason, r.Digest = Skipped, err.Error(), ""
		t.last = result{begun: t.begun}
	case err != nil:
		log.Warnw("kept image not ready", "ref", t.wish.Image, "err", err)
		r.State, r.Reason = Failed, err.Error()
		t.failed++
		return min(firstRetry<<min(t.failed-1, 10), checkInterval)
	case t.wish.Unpack && !t.request.Unpack:
		r.State, r.Reason, r.Digest = Fetched, "not unpacked: that host lacks the setting runtime-socket", res.digest
	default:
		r.State, r.Reason, r.Digest = Ready, res.note, res.digest
	}
	t.failed = 0
	return checkInterval
}

// try makes one attempt to have the image of a task here.
func (k *Keeper) try(ctx context.Context, t *task) result {
	k.mu.Lock()
	last := t.report
	k.mu.Unlock()
	res := k.find(ctx, t.request, last)
	switch {
	case res.err != nil:
	case res.missing:
		k.clearFindError(t)
		res.note, res.err = k.fetch(ctx, t, res.digest)
	case last.State == Ready && last.Digest == res.digest:
		res.note = last.Reason
	}
	return res
}

// clearFindError forgets an earlier error of find, so that Problems does not report it during a
// long fetch.
func (k *Keeper) clearFindError(t *task) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if t.last.err != nil && !t.last.missing {
		t.last = result{}
	}
}

// find returns the digest of an image, and whether this node has it. Another node's answer about
// the tag may be old, so find uses it only to confirm the last check.
func (k *Keeper) find(ctx context.Context, r preheat.Request, last Report) result {
	ctx, cancel := context.WithTimeout(ctx, findTime)
	defer cancel()
	if last.Digest != "" {
		d, err := k.images.Digest(ctx, r.Image, false)
		if err != nil {
			return result{err: err}
		}
		if d == last.Digest {
			if res := k.findDigest(ctx, r, d); !res.missing {
				return res
			}
		}
	}
	d, err := k.images.Digest(ctx, r.Image, true)
	if err != nil {
		return result{err: err}
	}
	return k.findDigest(ctx, r, d)
}

// findDigest checks whether an image is here with the digest d.
func (k *Keeper) findDigest(ctx context.Context, r preheat.Request, d digest.Digest) result {
	here, blobs, err := k.images.Has(ctx, r, d)
	return result{digest: d, blobs: blobs, missing: err == nil && !here, err: err}
}

// fetch fetches the image of a task to this node, when it is this node's turn.
func (k *Keeper) fetch(ctx context.Context, t *task, d digest.Digest) (note string, err error) {
	k.setState(t, Waiting)
	defer k.Turn(ctx, t.wish.Image)()
	k.setState(t, Working)
	ctx, cancel := context.WithTimeout(ctx, fetchTime)
	defer cancel()
	if note, err = k.images.FetchHere(ctx, t.request, d); err == nil {
		signal(k.held)
		log.Infow("kept image ready", "ref", t.wish.Image, "digest", d)
	}
	return note, err
}

func (k *Keeper) setState(t *task, s State) {
	k.mu.Lock()
	defer k.mu.Unlock()
	t.report.State, t.report.Reason = s, ""
}
