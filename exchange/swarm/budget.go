package swarm

import (
	"slices"
	"time"
)

// A zone may have a budget: the rate at which all its nodes together take bytes from outside. The
// driver then reads such bytes only on credit, whatever it reads them for. One node of the zone, the
// keeper, hands the credit out. It books a time for each request, one after the other, and a credit
// lapses soon after its time. So in any span of time the zone reads at most the bytes of that span,
// and those of creditTime, maxCredit and catchUp. A node that dies takes only its own credit with it.

const (
	// MinBudget is the lowest budget, in bytes a second.
	MinBudget = 100_000
	// creditTime is how long a credit lasts, and how long the keeper may take to respond.
	creditTime = 500 * time.Millisecond
	// A credit has the bytes of minCredit to maxCredit at the budget's rate. A node asks for as much
	// as it will use in creditRound, which is short because the end of a transfer
	// leaves credit unused.
	minCredit, maxCredit, creditRound = 2 * time.Millisecond, 100 * time.Millisecond, 50 * time.Millisecond
	// catchUp is how much unused time the keeper still hands out.
	catchUp = 200 * time.Millisecond
	// maxBooking is how far ahead the keeper books.
	maxBooking = 5 * time.Second
)

// budget is this node's part in keeping its zone within the budget.
type budget struct {
	*env
	ask               AskCredit // our last request
	keeper            PeerID    // who owes the response to it; empty if nobody does
	askedAt, creditAt Time      // when we last asked, and got a response
	silent            []PeerID  // keepers that have not responded in time, and not since

	spentAt Time // when a node of our zone last waited for credit; 0: never
	toldAt  Time // when we last told our neighbours of that

	bookedUntil Time // as the keeper
}

// isSpent reports whether the zone waits for its budget. Slow transfers from outside are then
// nobody's fault, and no other source would be sooner.
func (bu *budget) isSpent() bool { return bu.sinceSpent() < bu.noticeMemory() }

// sinceSpent returns for how long the zone has not waited for its budget.
func (bu *budget) sinceSpent() time.Duration {
	if bu.spentAt == 0 {
		return never.Sub(0)
	}
	return bu.now.Sub(bu.spentAt)
}

// A requested piece crosses the link at once, as far as the buffers of the kernel take it, and then
// waits for credit there. So a zone with a budget requests little at a time, on few of its nodes. Each
// piece is then also complete soon.

// importers returns how many nodes of the zone import a blob: two, so that one may die, and one more
// for each piece that comes within creditTime.
func (bu *budget) importers() int64 { return 2 + bytesAt(bu.host.Budget, creditTime)/MinPieceSize }

// window returns how many bytes this node may have under way on a path, if some nodes lack the blob.
// Two pieces keep the path full between requests.
func (bu *budget) window(p *path, piece, nodes int64) int64 {
	if bu.host.Budget == 0 {
		return MaxBlobSize
	}
	return (bytesAt(bu.host.Budget, gain*p.rtt+creditTime) + 2*piece) / min(nodes, bu.importers())
}

// leavesToOthers reports whether enough nodes rank before this one to import a blob. If nothing comes
// from them, the others step in one by one.
func (bu *budget) leavesToOthers(b *blob) bool {
	if bu.host.Budget == 0 || b.kind != whole {
		return false
	}
	before := countIf(b.neighbours.all, func(n *neighbour) bool {
		return n.near && n.lacksPieces() && outranks(b.key, n.peer, b.me)
	})
	turns := int64(before) - bu.importers() + 1
	return b.stillFor() < time.Duration(turns)*importIdle
}

// handleUsed asks for the next credit. Each node adds the same amount to what it has used, so the
// shares of nodes that could use more become equal.
func (bu *budget) handleUsed(e CreditUsed) {
	growth := min(creditRound.Seconds()/max(bu.now.Sub(bu.creditAt), 1).Seconds(), 2)
	least := max(bytesAt(e.Budget, minCredit), 4<<10)
	bu.ask.Budget = e.Budget
	bu.ask.Bytes = int64(growth*float64(e.Bytes)) + least
	for _, id := range bu.silent {
		bu.send(id, AskCredit{Budget: e.Budget})
	}
	bu.askKeeper()
}

func (bu *budget) askKeeper() {
	bu.ask.Number++
	bu.askedAt = bu.now
	bu.keeper = bu.chooseKeeper()
	if bu.keeper == bu.cfg.Self {
		bu.handleCredit(bu.keeper, bu.book(bu.ask))
		return
	}
	bu.send(bu.keeper, bu.ask)
}

// chooseKeeper returns the node of our zone that ranks first. Nodes that can be dialled come first,
// and among them seeds, because all nodes are connected to those.
func (bu *budget) chooseKeeper() PeerID {
	class := func(m *member) int {
		switch {
		case m.Unreachable:
			return 0
		case m.Seed:
			return 2
		}
		return 1
	}
	best := bu.me
	for _, m := range bu.members.all {
		ranksHigher := class(m) > class(best) || class(m) == class(best) && outranks(0, m, best)
		if ranksHigher && m.sharesLink && !slices.Contains(bu.silent, m.ID) {
			best = m
		}
	}
	return best.ID
}

// deadline returns when the keeper's response is overdue.
func (bu *budget) deadline() Time {
	if bu.keeper == "" {
		return never
	}
	return bu.askedAt.Add(creditTime)
}

// tick turns to the next keeper in rank if the response is overdue.
func (bu *budget) tick() {
	if bu.now >= bu.deadline() {
		bu.silent = append(bu.silent, bu.keeper)
		bu.askKeeper()
	}
}

// forget stops waiting for a peer that is no member any more.
func (bu *budget) forget(id PeerID) {
	bu.silent = slices.DeleteFunc(bu.silent, func(p PeerID) bool { return p == id })
	if bu.keeper == id {
		bu.askKeeper()
	}
}

// receive handles the messages about the budget. Other zones have no say in it.
func (bu *budget) receive(from *member, msg Message) {
	if !from.sharesLink {
		return
	}
	switch msg := msg.(type) {
	case AskCredit:
		bu.send(from.ID, bu.book(msg))
	case Credit:
		bu.handleCredit(from.ID, msg)
	case BudgetSpent:
		bu.spentAt = max(bu.spentAt, bu.now)
		if msg.Hops < maxHops && len(bu.members.all) > bu.cfg.AskAll {
			bu.tellSpent(msg.Hops + 1)
		}
	}
}

// book books the next free time for a request.
func (bu *budget) book(ask AskCredit) Credit {
	start := max(bu.bookedUntil, bu.now.Add(-catchUp))
	if start.Sub(bu.now) > maxBooking {
		return Credit{Number: ask.Number, Wait: maxBooking}
	}
	rate := max(ask.Budget, MinBudget)
	n := min(ask.Bytes, bytesAt(rate, maxCredit))
	bu.bookedUntil = start.Add(timeFor(n, float64(rate)))
	return Credit{Number: ask.Number, Bytes: n, Wait: max(start.Sub(bu.now), 0)}
}

// handleCredit hands a credit to the driver. Its end counts from our request, so that a late response
// does not extend it.
func (bu *budget) handleCredit(from PeerID, c Credit) {
	bu.silent = slices.DeleteFunc(bu.silent, func(p PeerID) bool { return p == from })
	if from != bu.keeper || c.Number != bu.ask.Number {
		return
	}
	bu.keeper = ""
	bu.creditAt = bu.now
	wait := min(c.Wait, maxBooking)
	bu.emit(Allow{Bytes: c.Bytes, After: wait, For: bu.askedAt.Add(creditTime).Sub(bu.now)})
	if wait > 0 {
		bu.spentAt = bu.now.Add(wait)
		bu.tellSpent(0)
	}
}

// tellSpent tells the neighbours in our zone that the budget is spent, since they may wait for us.
func (bu *budget) tellSpent(hops uint8) {
	if bu.toldAt != 0 && bu.now.Sub(bu.toldAt) < noticeInterval {
		return
	}
	bu.toldAt = bu.now
	var told []PeerID
	for _, b := range bu.scheduled {
		for _, n := range b.neighbours.all {
			if n.peer.sharesLink && !slices.Contains(told, n.peer.ID) {
				told = append(told, n.peer.ID)
				bu.send(n.peer.ID, BudgetSpent{Hops: hops})
			}
		}
	}
}

// bytesAt returns how many bytes come in a time at a rate in bytes a second.
func bytesAt(rate int64, d time.Duration) int64 { return int64(float64(rate) * d.Seconds()) }
