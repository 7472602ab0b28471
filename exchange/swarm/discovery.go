package swarm

import (
	"slices"
	"time"
)

// discovery is the search for peers that have a blob or will fetch it.
type discovery struct {
	part
	beganAt     Time          // when the search began
	inZone      bool          // other zones are left out: see keepinzone.go
	askedDriver bool          // the driver was asked for providers, in this session
	nearer      bool          // a seed has left the blob to our zone, which is nearer to the origin
	insisted    bool          // seeds were asked again, in this session
	hurried     bool          // the driver was asked for an urgent search, in this session
	searching   bool          // FindProviders is under way
	queries     []query       // Join or AskSeed without an answer yet
	seedAskedAt Time          // when the last AskSeed was sent
	ignored     []PeerID      // did not answer in time: not used as arbiters or seeds of this blob
	refused     []PeerID      // seeds that cannot fetch it
	retryAt     Time          // when those seeds may be asked again, if the origin fails us too
	wrongReads  int           // refusals of seeds that had read wrong bytes
	passed      []PeerID      // seeds in refused that only left the blob to other seeds
	left        []PeerID      // peers that said that they do not want the blob
	arbiterSets [2]arbiterSet // by Scope
}

// query is a Join or AskSeed that waits for its first answer.
type query struct {
	id   PeerID
	at   Time
	seed bool // it was an AskSeed
}

// reset forgets what earlier sessions found out about peers.
func (ds *discovery) reset() {
	ds.refused = nil
	ds.passed = nil
	ds.ignored = nil
	ds.left = nil
	ds.queries = nil
	ds.askedDriver = false
	ds.nearer = false
	ds.insisted = false
	ds.hurried = false
	ds.wrongReads = 0
	ds.beganAt = ds.now
	ds.inZone = ds.cfg.KeepInZone
	ds.forgetArbiters()
}

// end stops waiting for answers.
func (ds *discovery) end() {
	ds.queries = nil
	ds.searching = false
}

// handleLeft notes that a peer does not want the blob.
func (ds *discovery) handleLeft(id PeerID) {
	if ds.b.state.wanted() && !slices.Contains(ds.left, id) {
		ds.left = append(ds.left, id)
	}
}

// forgetPeer forgets what we asked a lost peer and what it told us about the blob.
func (ds *discovery) forgetPeer(id PeerID) {
	is := func(p PeerID) bool { return p == id }
	ds.answered(id)
	ds.ignored = slices.DeleteFunc(ds.ignored, is)
	ds.left = slices.DeleteFunc(ds.left, is)
	ds.refused = slices.DeleteFunc(ds.refused, is)
	ds.passed = slices.DeleteFunc(ds.passed, is)
}

// search asks everybody who may help. Arbiters name members of the swarm, and seeds fetch the blob.
func (ds *discovery) search() {
	b := ds.b
	ds.joinArbiters()
	for _, m := range ds.willingSeeds() {
		ds.askSeed(m)
	}
	for _, j := range slices.Clone(b.rendezvous.joiners) {
		b.neighbours.greet(j.ID, byRendezvous)
	}
	if b.cells.isScout() {
		ds.seekHolders()
	}
}

// joinArbiters sends Join to all arbiters, if this node is a scout.
func (ds *discovery) joinArbiters() {
	if !ds.b.cells.isScout() {
		return
	}
	for _, s := range []Scope{ScopeZone, ScopeOrigin} {
		for _, m := range ds.arbiters(s) {
			ds.join(m)
		}
	}
}

// seekHolders looks for nodes that have the blob. A small mesh (Config.AskAll) greets all members; a
// larger one asks the driver.
func (ds *discovery) seekHolders() {
	b := ds.b
	if len(ds.members.all) == 1 {
		return
	}
	if len(ds.members.all) <= ds.cfg.AskAll {
		for _, m := range ds.members.all {
			b.neighbours.greet(m.ID, byItself)
		}
		ds.searchFurther()
	} else {
		ds.findProviders()
	}
	ds.emit(Announce{Digest: b.digest, State: Fetching})
}

// searchFurther asks the driver for nodes that have the blob, unless this has been done or there
// are neighbours. If a node of a small mesh has no neighbours, no member has the blob or wants it.
// But there may be nodes that it does not know.
func (ds *discovery) searchFurther() {
	maySearch := ds.b.state.incomplete() && !ds.askedDriver && ds.b.cells.isScout()
	alone := len(ds.b.neighbours.all) == 0 || ds.b.neighbours.allOnlyWait()
	if maySearch && alone {
		ds.findProviders()
	}
}

func (ds *discovery) findProviders() {
	ds.askedDriver = true
	ds.searching = true
	ds.emit(FindProviders{Digest: ds.b.digest, Patient: !ds.me.Seed && !ds.b.isSparse() && ds.awaitsSeeds()})
}

// hurry makes a search that is under way ask the DHT at once. Only the node that would read the blob
// from the origin does so, because a whole zone may want it in the same second.
func (ds *discovery) hurry() {
	if ds.searching && !ds.hurried && len(ds.members.all) > ds.cfg.AskAll {
		ds.hurried = true
		ds.emit(FindProviders{Digest: ds.b.digest, Urgent: true})
	}
}

// searchAgain asks the driver once more, in the middle of a session.
func (ds *discovery) searchAgain() {
	ds.searching = true
	ds.emit(FindProviders{Digest: ds.b.digest})
}

// join sends Join to an arbiter, which makes this node a member of the swarm.
func (ds *discovery) join(m *member) {
	if m == ds.me || ds.asked(m.ID, false) {
		return
	}
	ds.queries = append(ds.queries, query{id: m.ID, at: ds.now})
	ds.send(m.ID, Join{Digest: ds.b.digest, Want: true})
}

// askSeed asks a seed to bring the whole blob into the mesh, unless only ranges of it are wanted.
func (ds *discovery) askSeed(m *member) {
	b := ds.b
	needsWhole := !b.kind.onlyRanges() && !b.origin.ref.Zero()
	if needsWhole && m != ds.me && !ds.asked(m.ID, true) {
		if ds.lacksSeed(ds.me) && b.cells.isScout() {
			b.measureDistance(b.origin.ref, []*member{m})
		}
		ds.askSeedFor(m, 0, 0)
	}
}

// askSeedFor sends an AskSeed, and waits for the seed's response.
func (ds *discovery) askSeedFor(m *member, off, end int64) {
	b := ds.b
	if !ds.asked(m.ID, true) {
		ds.queries = append(ds.queries, query{id: m.ID, at: ds.now, seed: true})
	}
	ds.seedAskedAt = ds.now
	ask := AskSeed{Digest: b.digest, Size: b.size, Origin: b.origin.ref, Off: off, End: end}
	if end == 0 {
		ask.Layer = b.layer
	}
	ds.send(m.ID, ask)
}

// forgetRefusals lets the seeds be asked again that have refused the blob.
func (ds *discovery) forgetRefusals() {
	ds.refused = nil
	ds.passed = nil
}

// returnToSeeds is for a node that cannot read the origin itself, as when a firewall lets only
// seeds reach it. The node then turns again to the seeds that have refused the blob or sent wrong
// bytes.
func (ds *discovery) returnToSeeds() {
	b := ds.b
	originFails := b.origin.tries != 0 || b.origin.dead
	if !originFails || ds.me.Seed {
		return
	}
	mayAskAgain := ds.wrongReads <= maxWrongReads && ds.now >= ds.retryAt
	if !mayAskAgain || b.offered() {
		return
	}
	forgiven := b.trust.forgiveSeeds()
	if !forgiven && len(ds.refused) == len(ds.passed) {
		return
	}
	ds.forgetRefusals()
	for _, m := range ds.willingSeeds() {
		ds.askSeed(m)
	}
}

// maxWrongReads is how often a session asks seeds to read a blob again after they have read wrong
// bytes.
const maxWrongReads = 1

// allowAnotherRead is called for each new try of a client. Without meshd that try would reach the origin,
// so the seeds may be asked once more.
func (ds *discovery) allowAnotherRead() { ds.wrongReads = min(ds.wrongReads, maxWrongReads) }

// forgetSeedQueries stops waiting for the responses of seeds, so that they can be asked again.
func (ds *discovery) forgetSeedQueries() {
	ds.queries = slices.DeleteFunc(ds.queries, func(q query) bool { return q.seed })
}

// awaitGreetings makes the search go on until the neighbours that were just greeted have responded.
func (ds *discovery) awaitGreetings() { ds.beganAt = ds.now }

// withdraw tells the seeds that they need not fetch the blob for this node any more.
func (ds *discovery) withdraw() {
	for _, m := range ds.willingSeeds() {
		if m != ds.me {
			ds.send(m.ID, Withdraw{Digest: ds.b.digest})
		}
	}
}

// includeMember asks a node for help with the session under way, because the node has just joined
// the mesh or changed its role. An arbiter is asked to name members of the swarm, a seed to fetch
// the blob.
func (ds *discovery) includeMember(m *member) {
	if !ds.b.state.incomplete() {
		return
	}
	for _, s := range []Scope{ScopeZone, ScopeOrigin} {
		if ds.b.cells.isScout() && slices.Contains(ds.arbiters(s), m) {
			ds.join(m)
		}
	}
	if slices.Contains(ds.willingSeeds(), m) {
		ds.askSeed(m)
	}
	if ds.b.isSparse() && len(ds.members.all) <= ds.cfg.AskAll { // such a session may last for hours
		ds.b.neighbours.greet(m.ID, byItself)
	}
}

// handleProviders greets the peers that a search found, as they have the blob or fetch it.
func (ds *discovery) handleProviders(e ProvidersFound) {
	if e.Done {
		ds.searching = false
	}
	ds.b.neighbours.greetAll(e.Peers, bySearch)
	ds.b.work()
}

// handleMembers greets the members of the swarm that an arbiter named.
func (ds *discovery) handleMembers(from PeerID, msg Members) {
	ds.b.imports.handleMembers(from, msg.Peers)
	ds.learnAnswerTime(from)
	ds.answered(from)
	if !ds.b.cells.handleMembers(from, msg.Peers) {
		ds.b.neighbours.greetAll(msg.Peers, byRendezvous)
	}
	ds.b.work()
}

// handleRefuse notes that a seed cannot fetch the blob.
func (ds *discovery) handleRefuse(from PeerID, why OriginErrorKind) {
	ds.answered(from)
	if ds.b.rangeAsks.noteRefusal(why) {
		ds.b.work()
		return
	}
	if why == OriginWrongBytes && ds.b.state.incomplete() {
		ds.wrongReads++
		if ds.wrongReads <= maxWrongReads { // the origin's next response may be right
			ds.askSeed(ds.member(from))
			ds.b.work()
			return
		}
	}
	ds.retryAt = ds.now.Add(refusalMemory)
	if !slices.Contains(ds.refused, from) {
		ds.refused = append(ds.refused, from)
		if (why == OriginNearer || why == OriginAskerNearer) && !ds.insisted {
			ds.passed = append(ds.passed, from)
			ds.nearer = ds.nearer || why == OriginAskerNearer
		}
	}
	ds.b.work()
}

// recallSeed is called for a peer that wants the blob. If that is a seed which had left the blob
// to others, it counts as a reader again.
func (ds *discovery) recallSeed(id PeerID) {
	if i := slices.Index(ds.passed, id); i >= 0 {
		ds.passed = slices.Delete(ds.passed, i, i+1)
		ds.refused = slices.DeleteFunc(ds.refused, func(p PeerID) bool { return p == id })
	}
}

// insist is for seeds that have left the blob to better placed nodes. It asks them again if no willing
// seed remains, unless this host is better placed and can read the origin.
func (ds *discovery) insist() {
	readsItself := ds.nearer && ds.b.origin.works() && !ds.me.Unreachable
	if len(ds.passed) == 0 || readsItself || len(ds.willingSeeds()) > 0 {
		return
	}
	for _, id := range ds.passed {
		ds.refused = slices.DeleteFunc(ds.refused, func(p PeerID) bool { return p == id })
		ds.queries = append(ds.queries, query{id: id, at: ds.now, seed: true})
		ds.send(id, Insist{Digest: ds.b.digest, Size: ds.b.size, Origin: ds.b.origin.ref})
	}
	ds.passed = nil
	ds.insisted = true
}

// asked reports whether a Join or, with seed, an AskSeed to a peer has no answer yet.
func (ds *discovery) asked(id PeerID, seed bool) bool {
	return slices.ContainsFunc(ds.queries, func(q query) bool { return q.id == id && q.seed == seed })
}

// learnAnswerTime notes how long a peer took to answer a Join or AskSeed. On a busy machine that
// may be seconds, and this node has to be as patient with the first pieces.
func (ds *discovery) learnAnswerTime(from PeerID) {
	i := slices.IndexFunc(ds.queries, func(q query) bool { return q.id == from })
	if i < 0 {
		return
	}
	ds.answerTime = average(ds.answerTime, ds.now.Sub(ds.queries[i].at))
	if ds.zoneOf(from) == ds.cfg.Zone {
		ds.nearAnswerTime = average(ds.nearAnswerTime, ds.now.Sub(ds.queries[i].at))
	}
}

// answered notes that a peer no longer owes us an answer to a Join or AskSeed.
func (ds *discovery) answered(id PeerID) {
	ds.queries = slices.DeleteFunc(ds.queries, func(q query) bool { return q.id == id })
}

// expireQueries stops waiting for peers that have left a Join or an AskSeed unanswered for too
// long, and ignores them as arbiters and seeds of this blob.
func (ds *discovery) expireQueries() {
	for _, q := range slices.Clone(ds.queries) {
		if ds.now.Sub(q.at) >= ds.answerTimeout(q) {
			ds.answered(q.id)
			ds.ignore(q.id)
		}
	}
}

func (e *env) answerTimeout(q query) time.Duration {
	if q.seed {
		return e.cfg.SeedSilence
	}
	return e.cfg.ClaimTimeout
}

// done reports whether the search is over: everybody has answered, or Config.Discover has passed.
// Only seeds may turn to the origin before that (mayReadOrigin).
func (ds *discovery) done() bool {
	if ds.now.Sub(ds.beganAt) >= ds.cfg.Discover {
		return true
	}
	// All members of a small mesh were greeted. A small blob is not worth waiting for unknown ones.
	allAsked := ds.b.small && len(ds.members.all) <= ds.cfg.AskAll && ds.b.origin.works()
	if ds.searching && !allAsked {
		return false
	}
	owesReply := func(n *neighbour) bool { return !n.replied }
	return len(ds.queries) == 0 && !slices.ContainsFunc(ds.b.neighbours.all, owesReply)
}

// mayReadOrigin reports whether the search has gone far enough to read from the origin. A seed that peers
// have asked waits for SeedHeadStart only, and may read one stripe while the search goes on. But it waits
// for the seeds of other zones, which may have read the blob.
func (ds *discovery) mayReadOrigin() bool {
	if !ds.me.Seed || !ds.b.forPeers {
		return ds.done()
	}
	farSeed := func(q query) bool { return q.seed && ds.zoneOf(q.id) != ds.cfg.Zone }
	return ds.done() || ds.now.Sub(ds.b.wantedAt) >= ds.cfg.SeedHeadStart && !slices.ContainsFunc(ds.queries, farSeed)
}

// awaitsSeeds reports whether there is a seed, other than this node, that may fetch the blob.
func (ds *discovery) awaitsSeeds() bool {
	if ds.b.kind.onlyRanges() {
		return ds.b.rangeAsks.seed() != nil
	}
	return slices.ContainsFunc(ds.willingSeeds(), func(m *member) bool { return m != ds.me })
}

// willingSeeds returns the seeds that may fetch the blob, which may include this node. They have
// left no question about the blob unanswered, have not refused it and are not distrusted. A session
// may want none (noSeeds).
func (ds *discovery) willingSeeds() []*member {
	if ds.b.noSeeds {
		return nil
	}
	var out []*member
	for _, m := range ds.members.allSeeds() {
		if slices.Contains(ds.refused, m.ID) || slices.Contains(ds.ignored, m.ID) {
			continue
		}
		if ds.b.trust.rejects(m) || ds.excludes(m) {
			continue
		}
		cannotRead := m == ds.me && ds.b.origin.dead
		if !cannotRead {
			out = append(out, m)
		}
	}
	return out
}
