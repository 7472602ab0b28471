package gossip

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// rosterEntry describes a member in a hello.
type rosterEntry struct {
	presence
	age time.Duration // whole seconds since its last presence
}

func (m *member) rosterEntry(now time.Time) rosterEntry {
	e := rosterEntry{presence: m.presence, age: min(now.Sub(m.Heard).Truncate(time.Second), maxRosterAge*time.Second)}
	if m.Direct {
		e.age = 0
	}
	return e
}

// roster returns the members that this node tells a new peer about, at most Sizes.Roster. Seeds
// come first, and the others are drawn at random. If this node knows more members than that, it takes
// only the contacts from other zones.
func (g *Gossip) roster(to peer.ID) []rosterEntry {
	g.mu.Lock()
	defer g.mu.Unlock()
	var near, far []*member
	for id, m := range g.table.members {
		switch {
		case id == to, m.isReported():
		case m.Zone == g.cfg.Zone:
			near = append(near, m)
		default:
			far = append(far, m)
		}
	}
	sizes := g.cfg.Sizes
	if len(g.table.members) > sizes.Roster {
		far = contactsAmong(far, sizes.Contacts)
	}
	far = draw(far, max(sizes.RemoteRoster, sizes.Roster-len(near)))
	near = draw(near, sizes.Roster-len(far))
	out, now := make([]rosterEntry, 0, len(near)+len(far)), time.Now()
	for _, m := range append(near, far...) {
		out = append(out, m.rosterEntry(now))
	}
	return out
}

// draw reorders a list, and returns at most n of its members: the seeds, and random others.
func draw(list []*member, n int) []*member {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	seeds := 0
	for i, m := range list {
		if m.Seed {
			list[seeds], list[i] = m, list[seeds]
			seeds++
		}
	}
	return list[:min(len(list), n)]
}

// contactsAmong returns the members that other zones are told about: the seeds, and the
// perZone highest ranked other members of each zone.
func contactsAmong(list []*member, perZone int) (contacts []*member) {
	byZone := make(map[string][]*member)
	for _, m := range list {
		best := byZone[m.Zone]
		if m.Seed {
			contacts = append(contacts, m)
		} else if i, _ := slices.BinarySearchFunc(best, m, byRank); i < perZone {
			byZone[m.Zone] = slices.Insert(best[:min(len(best), perZone-1)], i, m)
		}
	}
	for _, best := range byZone {
		contacts = append(contacts, best...)
	}
	return contacts
}

// isContact reports whether this zone's relays tell its members about a member of another zone.
func (t *table) isContact(id peer.ID, perZone int) bool {
	m := t.members[id]
	if m == nil {
		return false
	}
	var zone []*member
	for _, o := range t.members {
		if o.Zone == m.Zone && !o.isReported() {
			zone = append(zone, o)
		}
	}
	return slices.Contains(contactsAmong(zone, perZone), m)
}
