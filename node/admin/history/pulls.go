package history

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/mirror/outcome"
)

const (
	// idle is how long after a request the next one counts as part of the same pull.
	idle = 10 * time.Second
	// Keep is how long the history goes back.
	Keep     = 30 * 24 * time.Hour
	maxPulls = 5000
	maxText  = 300 // bytes of a name or a cause
)

// Pulls is the history of what clients on this host pulled. Its methods may be called from any
// goroutine. Requests never wait for the disk: package node saves what Text and Changes return.
type Pulls struct {
	name   func(peer.ID) string // of a peer
	totals *Totals
	// lastPrivate says when the last private image of each route was resolved here. The history
	// lacks that pull if the client had all layers.
	lastPrivate *lru.Cache[route, time.Time]

	mu      sync.Mutex
	current map[clientImage]versions
	past    []Pull // those that have ended, the oldest first
	lastID  int64
	swept   time.Time // when endIdle last ran
	saved   savedPulls
}

type clientImage struct{ client, image string }

// NewPulls returns an empty history, which adds to the totals. name returns the name of a peer, for
// people.
func NewPulls(totals *Totals, name func(peer.ID) string) *Pulls {
	return &Pulls{
		name: name, totals: totals, current: make(map[clientImage]versions),
		lastPrivate: lrucache.New[route, time.Time](maxRoutes),
	}
}

// Begin returns the context for a request, whose handler notes there which image it is for and what
// becomes of it. The caller calls end after the handler; complete is false if that has cut the
// response off.
func (p *Pulls) Begin(r *http.Request) (ctx context.Context, end func(complete bool)) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return r.Context(), func(bool) {}
	}
	began := time.Now()
	var of *current // nil until the handler names an image
	var key clientImage
	var o *outcome.Outcome
	ctx, delivery := exchange.WithDelivery(r.Context())
	ctx, o = outcome.Watch(ctx, func() {
		if of == nil {
			key = clientImage{clientName(r), clip(o.Image)}
			of = p.begin(key, o, delivery, r.Method == http.MethodHead, began)
		}
		if len(o.Parts) > 0 {
			of = p.addManifest(key, of, o)
		}
	})
	return ctx, func(complete bool) {
		if of == nil {
			return
		}
		if !complete && o.Problem == "" {
			o.Problem, o.Left = "cut off", r.Context().Err() != nil
		}
		served := o.Problem == "" && !o.Left && !o.Ignored
		if served && o.Resolves && !o.Public {
			p.lastPrivate.Add(routeOf(key.client, o.Image), time.Now())
		}
		if o.Status == http.StatusUnauthorized && r.Header.Get("Authorization") == "" && o.Bypass == "" {
			o.Ignored = true // every login begins with this answer
		}
		p.end(of, o, delivery, began)
	}
}

// clientName returns the first word of a client's User-Agent, which has its name and version.
func clientName(r *http.Request) string {
	name, _, _ := strings.Cut(r.UserAgent(), " ")
	return clip(name)
}

func clip(s string) string {
	if len(s) <= maxText {
		return s
	}
	return strings.ToValidUTF8(s[:maxText], "") + "…"
}

// begin adds a request to the current pull of an image, and starts one if there is none.
func (p *Pulls) begin(key clientImage, o *outcome.Outcome, d *exchange.Delivery, head bool, now time.Time) *current {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endIfIdle(key, now)
	if now.Sub(p.swept) >= time.Second { // not for each request: there may be thousands of pulls
		p.endIdle(now)
	}
	c := p.current[key].find(o, head)
	if c == nil {
		p.lastID = max(p.lastID+1, now.UnixMilli())
		c = &current{
			Pull:     Pull{ID: p.lastID, Image: key.image, Client: key.client, Started: now.UTC().Truncate(time.Millisecond)},
			problems: make(map[string]problem), waits: make(map[exchange.Supplier]time.Duration), parts: make(map[string]bool),
			running: make(map[*exchange.Delivery]bool),
		}
		p.current[key] = append(p.current[key], c)
	}
	if c.version == "" {
		c.Image, c.version = clip(key.image+o.Version), o.Version
	}
	c.active++
	if o.Content {
		c.content = true
		c.running[d] = true
	}
	return c
}

// addManifest records the digests that a manifest lists, when a request of the pull c gets that
// manifest. It returns the pull to which the request belongs. A manifest about the image of
// another pull, such as a signature, belongs to that other pull.
func (p *Pulls) addManifest(key clientImage, c *current, o *outcome.Outcome) *current {
	p.mu.Lock()
	defer p.mu.Unlock()
	if image := p.current[key].listing(o.Subject); image != nil && !c.content && c.version == "@"+o.Part {
		c.active--
		image.active++
		c = image
	}
	c.addParts(o.Parts)
	return c
}

func (p *Pulls) end(c *current, o *outcome.Outcome, d *exchange.Delivery, began time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.end(o, d, began, time.Now())
}

// endIdle moves the pulls to the past that have had no request for a while, and forgets the oldest. mu is
// held.
func (p *Pulls) endIdle(now time.Time) {
	p.swept = now
	for key := range p.current {
		p.endIfIdle(key, now)
	}
	p.past = p.past[max(0, len(p.past)-maxPulls):]
	for len(p.past) > 0 && now.Sub(p.past[0].Started) > Keep {
		p.past = p.past[1:]
	}
}

// endIfIdle does the work of endIdle for one client and repository. mu is held.
func (p *Pulls) endIfIdle(key clientImage, now time.Time) {
	var left versions
	for _, c := range p.current[key] {
		p.countBypass(c, now)
		if c.active > 0 || now.Sub(c.last) < idle {
			left = append(left, c)
		} else if s := c.summary(now, p.name); c.matters(&s) {
			p.past = append(p.past, s)
			p.saved.ended++
			var n Total
			n.addPull(&s)
			n.Bypassed = 0 // countBypass has added it
			p.totals.add(s.End(), n)
		}
	}
	if p.current[key] = left; left == nil {
		delete(p.current, key)
	}
}

// allCurrent returns the pulls whose clients may send more requests. mu is held.
func (p *Pulls) allCurrent() (all []*current) {
	for _, v := range p.current {
		all = append(all, v...)
	}
	return all
}

// Last returns what happened within d before now. It takes the higher count of the history and the
// Totals. The Totals lack pulls that have just failed or were followed by a crash, and the history
// lacks pulls if there were too many.
func (p *Pulls) Last(d time.Duration, now time.Time) Total {
	var n Total
	for _, s := range p.Since(now.Add(-d)) {
		if s.Result != Running {
			n.addPull(&s)
		}
	}
	out := p.totals.Last(d, now)
	out.Pulls, out.Failed, out.Slow = max(out.Pulls, n.Pulls), max(out.Failed, n.Failed), max(out.Slow, n.Slow)
	out.Bypassed = max(out.Bypassed, n.Bypassed)
	return out
}

// SinceStart returns the total since the start of the process, as of now.
func (p *Pulls) SinceStart() Total {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endIdle(time.Now())
	return p.totals.SinceStart()
}

// Since returns the pulls that were under way at a time or began later, the newest first.
func (p *Pulls) Since(t time.Time) []Pull {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.endIdle(now)
	out := []Pull{}
	for _, c := range p.allCurrent() {
		if s := c.summary(now, p.name); c.matters(&s) {
			out = append(out, s)
		}
	}
	for _, s := range p.past {
		if s.End().After(t) {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b Pull) int { return cmp.Compare(b.ID, a.ID) })
	return out
}

// Trouble says in a sentence which pulls failed within the last hour, for `meshd doctor`: "" if none
// did. It names no image, because anybody on the host may read it.
func (p *Pulls) Trouble(now time.Time) string {
	failed := slices.DeleteFunc(p.Since(now.Add(-time.Hour)), func(s Pull) bool { return s.Result != Failed })
	if len(failed) == 0 {
		return ""
	}
	last := failed[0]
	ago := units.DurationText(max(now.Sub(last.End()), 0).Truncate(time.Second))
	if len(failed) == 1 {
		return fmt.Sprintf("a pull failed %s ago: %s", ago, last.Reason())
	}
	return fmt.Sprintf("%d pulls failed within the last hour, the last one %s ago: %s", len(failed), ago, last.Reason())
}
