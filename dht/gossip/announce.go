package gossip

import (
	"context"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/blobid"
)

const (
	announcersPerZone = 3                     // members of a zone that announce the same item
	turnDelay         = 50 * time.Millisecond // from the turn of one such group to the next
	maxTurn           = 20                    // number of the last group, with all remaining members
)

// Announce tells the zone, and through its relays the other zones, that this node holds a blob, or
// if holding is false, that it is importing the blob into the zone. It returns at once. The
// announcement is sent within about a second, unless enough other members have made the same one
// by then. Other nodes see only the id of the blob.
func (g *Gossip) Announce(d digest.Digest, holding bool) {
	d = blobid.Of(d)
	if !sendable(d) {
		return
	}
	g.mu.Lock()
	g.announceQueue.add(item{Digest: d, Holding: holding}, g.announceDelay(d))
	g.mu.Unlock()
	wake(g.wakeFlush)
}

// announceDelay returns how long this node waits before it announces a blob. Many members of a zone
// may be about to announce the same blob. The highest ranked do it at once, and the others wait for
// their turn. By then they have usually heard enough announcements of the blob. mu is held.
func (g *Gossip) announceDelay(d digest.Digest) time.Duration {
	before, _ := g.zoneRank(d)
	return time.Duration(min(before/announcersPerZone, maxTurn)) * turnDelay
}

// runPublisher publishes this node's announcements, and on a relay the messages that it forwards,
// when they are due.
func (g *Gossip) runPublisher(ctx context.Context) error {
	const gather = 20 * time.Millisecond // announcements made within this time share a message
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	isGathering := false // further announcements must not delay the message
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-g.wakeFlush:
			if !isGathering {
				timer.Reset(gather)
			}
			isGathering = true
			continue
		case <-timer.C:
			isGathering = false
		}
		timer.Reset(max(gather, min(g.publishQueued(ctx), g.publishForwards(ctx))))
	}
}

// publishQueued publishes this node's announcements that are due: in the zone, and if this node is
// a relay or a seed, also on the backbone. It drops an announcement that this node holds a blob if
// enough other members of the zone have announced that blob meanwhile. It returns the time until
// the next announcement is due.
func (g *Gossip) publishQueued(ctx context.Context) time.Duration {
	now := time.Now()
	g.mu.Lock()
	due, wait := g.announceQueue.take(now)
	due = slices.DeleteFunc(due, func(it item) bool {
		return it.Holding && g.holdings.countHolders(it.Digest, now, holdingTTL/2, g.inZone) >= announcersPerZone
	})
	across := g.relay || g.cfg.Seed
	g.mu.Unlock()
	for items := range slices.Chunk(due, maxItems) {
		h := have{ID: g.self, Zone: g.cfg.Zone, Items: items}
		g.publishHave(ctx, h, false)
		if across {
			g.publishHave(ctx, h, true)
		}
	}
	return wait
}

// publishHave publishes h on a topic, without the items that were recently announced there often
// enough. For this node's own items in its zone, that is announcersPerZone times. For all other
// items it is once. If the topic has no peers, nothing is published or counted.
func (g *Gossip) publishHave(ctx context.Context, h have, backbone bool) {
	topic := g.topic(backbone)
	if len(topic.ListPeers()) == 0 {
		return
	}
	limit := 1
	if h.ID == g.self && !backbone {
		limit = announcersPerZone
	}
	now := time.Now()
	var items []item
	g.mu.Lock()
	for _, it := range h.Items {
		f := announcement{backbone, h.Zone, it}
		if g.published.count(f, now) < limit {
			g.published.add(f, now)
			items = append(items, it)
		}
	}
	if h.ID == g.self {
		h.Seq = g.nextSeq()
	}
	g.mu.Unlock()
	if len(items) == 0 {
		return
	}
	h.Items = items
	if err := topic.Publish(ctx, h.encode()); err != nil && ctx.Err() == nil {
		log.Warnw("cannot publish announcement", "err", err)
	}
}

// handleHave records which member holds or imports the blobs of an announcement. A relay also
// queues the announcement for its other topic: the backbone if it came from the zone, else the
// zone.
func (g *Gossip) handleHave(h have, backbone bool) {
	now := time.Now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if h.ID == g.self {
		return
	}
	for _, it := range h.Items {
		g.holdings.add(h.ID, it, now)
		g.published.add(announcement{backbone, h.Zone, it}, now)
	}
	onBackbone := g.relay || g.cfg.Seed
	if onBackbone && backbone == (h.Zone != g.cfg.Zone) {
		g.enqueueForward(forward{backbone: !backbone, have: &h}, h.ID)
	}
}

// announcements counts how often each item was announced on a topic lately: during the current
// publishWindow and the one before.
type announcements struct {
	current, previous map[announcement]int
	since             time.Time
}

// announcement identifies what announcements counts: an item, the zone that it is about, and the
// topic that it was published on.
type announcement struct {
	backbone bool
	zone     string
	item     item
}

func (s *announcements) count(f announcement, now time.Time) int {
	s.rotate(now)
	return s.current[f] + s.previous[f]
}

func (s *announcements) add(f announcement, now time.Time) {
	s.rotate(now)
	if len(s.current) < maxPublished {
		s.current[f]++
	}
}

// rotate makes the current counts the previous ones and starts new ones, if they are older than
// publishWindow.
func (s *announcements) rotate(now time.Time) {
	if age := now.Sub(s.since); s.current == nil || age >= publishWindow {
		s.previous = s.current
		if age >= 2*publishWindow {
			s.previous = nil
		}
		s.current, s.since = make(map[announcement]int), now
	}
}
