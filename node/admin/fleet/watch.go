package fleet

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/mesh/bootstrap"
	"github.com/meshd-project/meshd/node/mesh/outdated"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

const (
	missFor       = 7 * 24 * time.Hour // how long a host counts as lost
	watchInterval = 15 * time.Second
	maxAsked      = 3    // members that are asked what became of lost hosts
	maxAbout      = 2048 // hosts in one question
	// timeSlack is by how much two nodes may differ about when they last saw a host.
	timeSlack = 5 * time.Second
)

// Lost is a host that should be in the mesh but is not.
type Lost struct {
	PeerID  string `json:"peer_id"`
	Host    string `json:"host"`
	Zone    string `json:"zone"`
	Seed    bool   `json:"seed,omitempty"`
	Stopped bool   `json:"stopped,omitempty"` // it is a seed that said goodbye, and no other seed replaces it
	Ago     Age    `json:"ago"`               // of the last contact
}

// Age is the time since something happened, in seconds. Nodes send ages instead of times, because
// their clocks may differ.
type Age float64

func ageOf(t time.Time) Age { return Age(time.Since(t).Round(time.Millisecond).Seconds()) }

// Duration returns the age as a duration, limited to between 0 and twice missFor.
func (a Age) Duration() time.Duration {
	return time.Duration(min(max(float64(a), 0), 2*missFor.Seconds()) * float64(time.Second))
}

// Fate is what a node knows about a host that another node has lost.
type Fate struct {
	PeerID string `json:"peer_id"`
	What   string `json:"what"` // isMember, hasLeft or isForgotten
	Ago    Age    `json:"ago"`
}

const (
	isMember    = "member"
	hasLeft     = "left"
	isForgotten = "forgotten"
)

// explains reports whether the fate is newer than the last contact with a lost host. The sender of
// a fate may not have noticed the loss yet. So isMember counts only if the sender has heard of the
// host clearly later.
func (f Fate) explains(l Lost) bool {
	later := l.Ago.Duration() - f.Ago.Duration()
	switch {
	case f.PeerID != l.PeerID:
		return false
	case f.What == isMember:
		return later > timeSlack
	}
	return later > -timeSlack && (f.What == isForgotten || f.What == hasLeft && !l.Stopped)
}

// Memory remembers former members over restarts. A bootstrap.Bootstrapper is one.
type Memory interface {
	Absent() []bootstrap.Saved
	NoteGoodbye(peer.ID)
	WriteOff(peer.ID, time.Time)
}

// Watch tracks the hosts that this node has lost. Its methods may be called from any goroutine.
type Watch struct {
	Host   host.Host
	Zone   string
	Seed   bool
	Hosts  func() []topology.Member // the members, and those that are gone
	Admits func(peer.ID) bool
	Memory Memory
	// Outdated returns the connected hosts that speak another protocol. They are not lost.
	Outdated func() []outdated.Peer

	// elsewhere has the peer ids of absent hosts that are members according to the nodes that were
	// last asked. In a large mesh a node knows only some hosts of other zones.
	elsewhere atomic.Pointer[[]string]
}

// Lost returns the hosts that should be in the mesh but are not, as far as this node knows.
func (w *Watch) Lost() []Lost {
	elsewhere := cmp.Or(w.elsewhere.Load(), new([]string))
	return slices.DeleteFunc(w.missed(), func(l Lost) bool { return slices.Contains(*elsewhere, l.PeerID) })
}

// missed returns the former members that disappeared without a goodbye. It also returns the seeds
// that have left although no other seed replaces them.
func (w *Watch) missed() (out []Lost) {
	seeded := map[string]bool{w.Zone: w.Seed} // by zone with members
	anySeed := w.Seed
	for _, m := range w.members() {
		seeded[m.Zone], anySeed = seeded[m.Zone] || m.Seed, anySeed || m.Seed
	}
	others := w.Outdated()
	for _, m := range w.Memory.Absent() {
		hasSeed, hasMembers := seeded[m.Zone]
		needed := m.Seed && (!anySeed || hasMembers && !hasSeed)
		isMissed := m.Expected && (!m.Left || needed) && time.Since(m.Seen) < missFor
		isOutdated := slices.ContainsFunc(others, func(p outdated.Peer) bool { return p.ID == m.ID })
		if isMissed && w.Admits(m.ID) && !isOutdated {
			out = append(out, Lost{m.ID.String(), m.Host, m.Zone, m.Seed, m.Left, ageOf(m.Seen)})
		}
	}
	return out
}

func (w *Watch) members() []topology.Member {
	return slices.DeleteFunc(w.Hosts(), func(m topology.Member) bool { return m.Gone })
}

// Answer fills in the parts of a that are about lost hosts, and forgets the hosts in q.Forget.
func (w *Watch) Answer(q Question, a *Answer) {
	if len(q.Forget) > 0 {
		for _, m := range w.Memory.Absent() {
			if slices.Contains(q.Forget, m.ID.String()) {
				w.Memory.WriteOff(m.ID, time.Now())
			}
		}
	}
	if q.Lost {
		a.Misses = w.Lost()
		a.Outdated = w.listOutdated()
		a.Outdated = a.Outdated[:min(len(a.Outdated), maxOutdated)]
	}
	if len(q.About) > 0 {
		a.Fates = w.fates(q.About)
	}
}

// fates returns what this node knows of the hosts with some peer ids.
func (w *Watch) fates(ids []string) (out []Fate) {
	add := func(id peer.ID, what string, at time.Time) {
		if text := id.String(); slices.Contains(ids, text) && len(out) < maxFates {
			out = append(out, Fate{text, what, ageOf(at)})
		}
	}
	for _, m := range w.Memory.Absent() {
		if !m.WrittenOff.IsZero() {
			add(m.ID, isForgotten, m.WrittenOff)
		} else if m.Left {
			add(m.ID, hasLeft, m.Seen)
		}
	}
	for _, m := range w.Hosts() {
		if m.Left {
			add(m.ID, hasLeft, m.LastSeen)
		} else if !m.Gone {
			add(m.ID, isMember, m.Heard)
		}
	}
	return out
}

// maxFates keeps an answer below maxAnswer.
const maxFates = 400

// Run asks other members what became of the hosts that this node has lost, until ctx is done. So a
// node learns of a goodbye that it did not hear, and of a host that the operator has given up
// while the node was away.
func (w *Watch) Run(ctx context.Context) error {
	for sleep.For(ctx, watchInterval) {
		w.settle(ctx, w.missed())
	}
	return nil
}

// settle returns the hosts in lost whose absence neither this node nor a few other members can
// explain. It remembers the explanations that it finds.
func (w *Watch) settle(ctx context.Context, lost []Lost) []Lost {
	var elsewhere []string
	defer func() { w.elsewhere.Store(&elsewhere) }()
	if len(lost) == 0 {
		return nil
	}
	var q Question
	for _, l := range lost[:min(len(lost), maxAbout)] {
		q.About = append(q.About, l.PeerID)
	}
	fates := w.fates(q.About)
	for _, h := range Ask(ctx, w.Host, w.whomToAsk(lost), q, noPorts) {
		fates = append(fates, h.Fates...)
	}
	return slices.DeleteFunc(lost, func(l Lost) (explained bool) {
		id, _ := peer.Decode(l.PeerID) // Memory ignores ids that it does not know
		for _, f := range fates {
			if !f.explains(l) {
				continue
			}
			switch explained = true; f.What {
			case isMember:
				elsewhere = append(elsewhere, l.PeerID)
			case hasLeft:
				w.Memory.NoteGoodbye(id)
			case isForgotten:
				w.Memory.WriteOff(id, time.Now().Add(-f.Ago.Duration()))
			}
		}
		return explained
	})
}

// whomToAsk picks some connected members at random. It prefers the zones of the lost hosts, whose
// members know most about them.
func (w *Watch) whomToAsk(lost []Lost) []topology.Member {
	list := slices.DeleteFunc(w.members(), func(m topology.Member) bool { return !m.Connected || m.Silent })
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	var near, others []topology.Member
	for _, m := range list {
		if len(near) < maxAsked-1 && slices.ContainsFunc(lost, func(l Lost) bool { return l.Zone == m.Zone }) {
			near = append(near, m)
		} else {
			others = append(others, m)
		}
	}
	return append(near, others...)[:min(len(list), maxAsked)]
}

// AddLost adds a Host for each host that this node or one of hosts has lost, or has found to be
// outdated. It needs the answers of all hosts, because each node remembers only its neighbours, and
// a new node remembers nobody.
func (w *Watch) AddLost(ctx context.Context, hosts []Host) []Host {
	hosts = w.addOutdated(hosts)
	byID := make(map[string]Lost)
	add := func(list []Lost) {
		for _, l := range list {
			if other, ok := byID[l.PeerID]; !ok || l.Ago < other.Ago {
				byID[l.PeerID] = l
			}
		}
	}
	add(w.missed())
	for i := range hosts {
		add(hosts[i].Misses)
		hosts[i].Misses = nil
	}
	for i := range hosts {
		delete(byID, hosts[i].PeerID)
	}
	lost := w.settle(ctx, slices.Collect(maps.Values(byID)))
	for _, l := range lost {
		hosts = append(hosts, l.asHost())
	}
	return hosts
}

// Forget makes this node and the members stop reporting the hosts with these peer ids as lost.
func (w *Watch) Forget(ctx context.Context, members []topology.Member, ids []string) {
	for some := range slices.Chunk(ids, maxAbout) {
		q := Question{Forget: some}
		w.Answer(q, new(Answer))
		Ask(ctx, w.Host, members, q, noPorts)
	}
}
