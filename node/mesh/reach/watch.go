package reach

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

var log = logging.Logger("meshd/reach")

const (
	maxTesters = 3 // members whose answers count
	maxOutside = 2 // addresses outside of this host that the node tells others

	// How long a result counts.
	openLife   = 10 * time.Minute
	closedLife = time.Minute // the operator may be opening the ports
	errorLife  = 5 * time.Second

	watchPause = 200 * time.Millisecond // at least between two rounds
)

// WatchConfig has what a Watch needs. All fields are required.
type WatchConfig struct {
	Zone    string // of this node
	Members func() []topology.Member
	Own     *p2p.OwnAddrs
	// Changed is called after the Watch has changed Own.
	Changed func()
}

// Watch keeps finding out whether members can dial this node, and at which address.
type Watch struct {
	reach   *Reach
	cfg     WatchConfig
	wakeups chan struct{} // capacity 1: a member has come
	resets  chan struct{} // capacity 1: the results are out of date

	// Only Run uses these.
	results map[peer.ID]result
	verdict verdict
}

// result is what a member has answered.
type result struct {
	Answer
	conn  network.Conn // the result counts only while this is open
	until time.Time
}

// verdict is what follows from the answers.
type verdict struct {
	outside     []netip.Addr // sorted
	unreachable bool
}

// NewWatch returns a Watch that does nothing until Run.
func NewWatch(r *Reach, cfg WatchConfig) *Watch {
	return &Watch{reach: r, cfg: cfg, wakeups: make(chan struct{}, 1), resets: make(chan struct{}, 1), results: make(map[peer.ID]result)}
}

// MembersChanged tells the Watch that a member has come or gone.
func (w *Watch) MembersChanged() { wake(w.wakeups) }

// AddrsChanged tells the Watch that this host has other addresses now.
func (w *Watch) AddrsChanged() { wake(w.resets) }

func wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// Run asks members until ctx is done, and returns nil.
func (w *Watch) Run(ctx context.Context) error {
	for sleep.For(ctx, watchPause) {
		if testers := w.nextTesters(time.Now()); len(testers) > 0 {
			w.askAll(ctx, testers)
			w.conclude()
			continue
		}
		select {
		case <-ctx.Done():
		case <-w.wakeups:
		case <-w.resets:
			clear(w.results)
		case <-time.After(errorLife):
		}
	}
	return nil
}

// nextTesters drops the results that no longer count, and returns the members to ask for new ones:
// first those that could not dial this node, then those of other zones, which are most likely to
// be outside of a NAT.
func (w *Watch) nextTesters(now time.Time) []peer.ID {
	failed := make(map[peer.ID]bool)
	maps.DeleteFunc(w.results, func(id peer.ID, r result) bool {
		failed[id] = r.isUsable() && !(r.Control && r.Data)
		return now.After(r.until) || r.conn.IsClosed()
	})
	if len(w.results) >= maxTesters {
		return nil
	}
	members := slices.DeleteFunc(w.cfg.Members(), func(m topology.Member) bool {
		_, asked := w.results[m.ID]
		return asked || !m.Connected || m.OnDemand || m.Via != ""
	})
	rank := func(m topology.Member) int {
		switch {
		case failed[m.ID]:
			return 0
		case m.Unreachable:
			return 3
		case m.Zone != w.cfg.Zone:
			return 1
		}
		return 2
	}
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	slices.SortStableFunc(members, func(a, b topology.Member) int { return cmp.Compare(rank(a), rank(b)) })
	out := make([]peer.ID, min(len(members), maxTesters-len(w.results)))
	for i := range out {
		out[i] = members[i].ID
	}
	return out
}

func (w *Watch) askAll(ctx context.Context, testers []peer.ID) {
	results := make([]result, len(testers))
	var wg sync.WaitGroup
	for i, id := range testers {
		wg.Go(func() { results[i] = w.ask(ctx, id) })
	}
	wg.Wait()
	for i, id := range testers {
		if results[i].conn != nil {
			w.results[id] = results[i]
		}
	}
}

func (w *Watch) ask(ctx context.Context, id peer.ID) result {
	conn := p2p.DirectConn(w.reach.cfg.Host.Network(), id)
	a, err := w.reach.Ask(ctx, id)
	life := openLife
	switch {
	case err != nil || a.Unsure:
		a, life = Answer{}, errorLife
	case !a.Control || !a.Data:
		life = closedLife
	}
	return result{a, conn, time.Now().Add(time.Duration((0.75 + 0.5*rand.Float64()) * float64(life)))}
}

// isUsable reports whether the member has responded, and was sure of its result.
func (a Answer) isUsable() bool { return a.From.IsValid() && !a.Unsure }

// conclude applies what follows from the results.
func (w *Watch) conclude() {
	var answers []Answer
	for _, r := range w.results {
		if r.isUsable() {
			answers = append(answers, r.Answer)
		}
	}
	if len(answers) == 0 {
		return
	}
	v := judge(answers, w.verdict.outside, w.cfg.Own.IsLocal, w.cfg.Own.IsAdvertised())
	if v.unreachable == w.verdict.unreachable && slices.Equal(v.outside, w.verdict.outside) {
		return
	}
	if v.unreachable && !w.verdict.unreachable {
		log.Warn("other hosts cannot connect to this one (NAT or a firewall), so it connects to them: see meshd doctor")
	}
	log.Debugw("peers have tested the ports of this node", "outside", v.outside, "unreachable", v.unreachable)
	w.verdict = v
	w.cfg.Own.SetReach(v.outside, v.unreachable)
	w.cfg.Changed()
}

// judge returns what follows from answers. before has the outside addresses that the node
// advertises so far. If fixed is true, the node advertises only the address that the operator has
// set.
//
// The node is unreachable if a NAT blocks one member, or if something else blocks most of them.
// Without a NAT, one member is not enough, because its own firewall may block outgoing
// connections.
func judge(answers []Answer, before []netip.Addr, isLocal func(netip.Addr) bool, fixed bool) (v verdict) {
	closed := 0
	for _, a := range answers {
		translated := !isLocal(a.From)
		outside := translated && !fixed && a.ControlAtFrom && (!a.Control || slices.Contains(before, a.From))
		if outside {
			v.outside = append(v.outside, a.From)
		}
		if a.Control && a.Data || outside && (a.Data || a.DataAtFrom) {
			continue
		}
		closed++
		v.unreachable = v.unreachable || translated
	}
	v.unreachable = v.unreachable || 2*closed > len(answers)
	slices.SortFunc(v.outside, netip.Addr.Compare)
	v.outside = slices.Compact(v.outside)
	v.outside = v.outside[:min(len(v.outside), maxOutside)]
	return v
}
