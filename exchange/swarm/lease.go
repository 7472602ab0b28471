package swarm

// leaseBook is the leases that this node has granted as an arbiter of the blob.
type leaseBook struct {
	part
	held leases
	peak int // the highest number of leases since the map was made
}

// leases has the lease on each unit. No decision depends on the order of this map.
type leases map[leaseKey]lease

// lease says that one node, and no other, brings a unit out of the origin or into a zone. It
// ends by release, by the loss of its holder, or if it is not renewed.
type lease struct {
	holder     PeerID
	done       bool
	until      Time
	disputedBy PeerID // the last other node that has released the done unit, to claim it anew (leaseBook.note)
}

// leaseKey names a unit. It includes the zone for a piece that is to be imported, because each
// zone imports the piece once.
type leaseKey struct {
	zone  string // with ScopeZone
	unit  uint32
	scope Scope
}

// roomyLeases is a number of leases so small that their map may stay as it is. After a node has
// had more leases, it replaces the map when less than a quarter of them are left: a map does not
// shrink by itself, and a peer may claim and release without end.
const roomyLeases = 64

// maxClaim is the number of units in a peer's claim that are looked at; the rest are ignored.
const maxClaim = 1 << 14

// maxLeases is how many leases one peer may have from this node, over all blobs. That is more than
// the units of some ten blobs of 10 GiB. A peer that makes up units gets no more leases than this.
const maxLeases = 1 << 15

// handleClaim notes what a peer says in a Claim, and answers if the peer asks for leases.
func (ls *leaseBook) handleClaim(from PeerID, cl Claim) {
	ls.b.active = ls.now
	v := ls.decide(from, cl)
	if cl.State == ClaimWant {
		ls.send(from, v)
	}
}

// decide carries out a claim by any node, this one included, on units of which this node is the
// arbiter. It returns which units are granted and denied if the claim asks for leases (ClaimWant).
func (ls *leaseBook) decide(from PeerID, cl Claim) Verdict {
	v := Verdict{Digest: cl.Digest, Scope: cl.Scope}
	zone := ""
	if cl.Scope == ScopeZone {
		zone = ls.zoneOf(from)
	}
	if cl.Scope != ScopeOrigin && cl.Scope != ScopeZone {
		return v
	}
	if ls.held == nil {
		ls.held = make(leases)
	}
	ls.sweepLeases()
	var granted []uint32
	n := 0
	eachUnit(cl.Units, func(u uint32) {
		n++
		if n > maxClaim && from != ls.cfg.Self {
			return
		}
		k := leaseKey{zone: zone, unit: u, scope: cl.Scope}
		if cl.State != ClaimWant {
			ls.note(k, from, cl.State)
			return
		}
		if holder, done, ok := ls.holder(k, from); ok {
			v.deny(u, holder, done)
			if !done {
				ls.b.checkPeer(ls.member(holder))
			}
			return
		}
		if ls.set(k, lease{holder: from, until: ls.now.Add(leaseTime)}) {
			granted = append(granted, u)
		}
	})
	v.Granted = runsOf(granted)
	return v
}

// deny adds a denied unit to the verdict. Adjacent units of the same holder share one run.
func (v *Verdict) deny(u uint32, holder PeerID, done bool) {
	if n := len(v.Denied); n > 0 {
		if d := &v.Denied[n-1]; d.Holder == holder && d.Done == done && d.Units.First+d.Units.Count == u {
			d.Units.Count++
			return
		}
	}
	v.Denied = append(v.Denied, Denial{Units: Units{First: u, Count: 1}, Holder: holder, Done: done})
}

// note records what the holder of a unit says about it. Other nodes change nothing, with one
// exception: a node that distrusts whoever brought a unit in may release that unit and then claim it.
// Such a release frees the unit only for its sender, because the same message withdraws a claim.
func (ls *leaseBook) note(k leaseKey, from PeerID, s ClaimState) {
	if ls.distrusted(ls.member(from)) && s != ClaimRelease {
		return
	}
	old, ok := ls.held[k]
	inUse := ok && old.until > ls.now && !old.done
	if inUse && old.holder != from {
		return
	}
	switch s {
	case ClaimHeld:
		ls.set(k, lease{holder: from, until: ls.now.Add(leaseTime)})
	case ClaimDone:
		ls.set(k, lease{holder: from, done: true, until: ls.now.Add(doneLeaseTime)})
	case ClaimRelease:
		if ok && old.holder == from {
			ls.drop(k)
		} else if old.done {
			old.disputedBy = from
			ls.held[k] = old
		}
	}
}

// set enters the lease on a unit, in place of an earlier one. It returns false, and changes
// nothing, if the new holder is unknown or already has maxLeases.
func (ls *leaseBook) set(k leaseKey, l lease) bool {
	if old, ok := ls.held[k]; !ok || old.holder != l.holder {
		m := ls.member(l.holder)
		if m == nil || m != ls.me && m.leases >= maxLeases {
			return false
		}
		ls.drop(k)
		m.own().leases++
	}
	ls.held[k] = l
	ls.peak = max(ls.peak, len(ls.held))
	return true
}

// drop ends the lease on a unit, if there is one.
func (ls *leaseBook) drop(k leaseKey) {
	l, ok := ls.held[k]
	if !ok {
		return
	}
	delete(ls.held, k)
	if m := ls.member(l.holder); m != nil {
		m.own().leases--
	}
	left := len(ls.held)
	if ls.peak > roomyLeases && left < ls.peak/4 {
		few := make(leases, left)
		for k, l := range ls.held {
			few[k] = l
		}
		ls.held = few
		ls.peak = left
	}
}

// dropAllOf drops the leases that this node, as arbiter, has granted to a node.
func (ls *leaseBook) dropAllOf(id PeerID) {
	for k, l := range ls.held {
		if l.holder == id {
			ls.drop(k)
		}
	}
}

// shortenAllOf makes the leases of a node end soon unless it renews them. It is called after a
// broken connection, on which the node's releases may have been lost.
func (ls *leaseBook) shortenAllOf(id PeerID) {
	for k, l := range ls.held {
		if l.holder == id && !l.done {
			l.until = min(l.until, ls.now.Add(probeTime))
			ls.held[k] = l
		}
	}
}

// sweepLeases drops the expired leases of all blobs, at most once per leaseTime.
func (e *env) sweepLeases() {
	if e.now.Sub(e.sweptAt) < leaseTime {
		return
	}
	e.sweptAt = e.now
	for _, b := range e.order {
		for k, l := range b.leases.held {
			if l.until <= e.now {
				b.leases.drop(k)
			}
		}
	}
}

// holder returns the node, other than asker, that holds the lease on a unit or has brought it in.
// done is set if that node has all bytes of the unit. ok is false if there is no such node. If
// this node distrusts asker, it names itself, so that asker gets no lease.
func (ls *leaseBook) holder(k leaseKey, asker PeerID) (holder PeerID, done, ok bool) {
	if ls.distrusted(ls.member(asker)) {
		return ls.cfg.Self, false, true // we distrust the asker and would not take the unit from it
	}
	l, found := ls.held[k]
	valid := found && l.until > ls.now
	bindsAsker := l.holder != asker && l.disputedBy != asker
	if valid && bindsAsker && !ls.distrusted(ls.member(l.holder)) {
		return l.holder, l.done, true
	}
	if asker != ls.cfg.Self && ls.b.state.knowsPieces() && ls.b.holdsUnit(k) {
		return ls.cfg.Self, true, true
	}
	return "", false, false
}

// holdsUnit reports whether this node has all the bytes of a unit and gives them to peers.
// Leftovers do not count, because peers that want the whole blob have to bring the unit in again.
func (b *blob) holdsUnit(k leaseKey) bool {
	if b.hasLeftovers() {
		return false
	}
	if k.scope == ScopeZone {
		return k.zone == b.cfg.Zone && b.shared().Has(PieceIndex(k.unit))
	}
	first, n := b.stripe(k.unit)
	for i := range n {
		if !b.shared().Has(first + PieceIndex(i)) {
			return false
		}
	}
	return n > 0
}

// zoneOf returns the zone of a known peer, "" for others.
func (e *env) zoneOf(id PeerID) string {
	if m := e.member(id); m != nil {
		return m.Zone
	}
	return ""
}
