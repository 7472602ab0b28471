package swarm

import "slices"

// Pieces between two hosts behind NAT pass a third node, and take its link in both directions. If that
// is a seed, they slow down its reading of the origin. So a host asks such a neighbour only for pieces
// that no direct neighbour has, or as a second peer (spare.go).

// isDirect reports whether a neighbour is in our zone, and sends well without a third node.
func (n *neighbour) isDirect() bool { return n.near && !n.peer.Forwarded && !n.peer.slow }

// awaitsDirect reports whether the search still waits for a direct neighbour to say what it has.
func (ns *neighbourhood) awaitsDirect() bool {
	return !ns.b.discovery.done() && slices.ContainsFunc(ns.all, func(n *neighbour) bool { return n.isDirect() && !n.replied })
}

// crowdBehindNAT counts the hosts of our zone that want the blob behind NAT, and the direct
// neighbours that serve them. Both are 0 unless this host is one of many that share a few.
func (ns *neighbourhood) crowdBehindNAT() (hosts, direct int) {
	if !ns.me.Unreachable {
		return 0, 0
	}
	hosts = 1
	for _, n := range ns.all {
		if n.isDirect() {
			direct++
		} else if n.near && n.wants && n.peer.Forwarded {
			hosts++
		}
	}
	if direct == 0 || hosts <= 2*direct {
		return 0, 0
	}
	return hosts, direct
}

// starvesBehindNAT reports whether this host is in a crowd behind NAT, and will need seconds for
// pieces that its zone has already, although the origin sends quickly.
func (o *originReads) starvesBehindNAT() bool {
	hosts, _ := o.b.neighbours.crowdBehindNAT()
	quickOrigin := o.speed().most >= max(o.bestNear.rate, 2*wideRate)
	return hosts > 0 && quickOrigin && timeFor(o.b.imports.survey().inZone, max(o.recentInflow(), 1)) > 2*slack
}

// expectedShare returns how fast the origin would probably send to this host. A crowd behind NAT
// expects at least what its zone has got before: the seed may read slowly only because it forwards.
func (o *originReads) expectedShare() float64 {
	s := o.speed()
	if hosts, _ := o.b.neighbours.crowdBehindNAT(); hosts > 0 {
		return max(s.share(o.now), s.most/float64(hosts))
	}
	return s.share(o.now)
}

// shareBehindNAT returns the most that this host can expect of the origin. Where most hosts are behind
// NAT, what one reads does not help the others, so all would have to share it. That is a limit only if the
// origin has proved to send less than they get from peers.
func (o *originReads) shareBehindNAT() float64 {
	s := o.speed()
	hosts, direct := o.b.neighbours.crowdBehindNAT()
	if hosts == 0 || s.most == 0 {
		return maxSpeed
	}
	margin := 1 + acceptedDelay
	if s.mostReaders <= direct+1 {
		margin = 1 - acceptedDelay // the links of so few readers may have been the limit
	}
	usual := s.debt.behindNAT / float64(hosts-1) / max(s.debt.waited, firstSpan).Seconds() // this host may be unlucky
	if share := s.most / float64(hosts); share < margin*max(o.recentInflow(), usual) {
		return share
	}
	return maxSpeed
}

// countBehindNAT is called when a neighbour of our zone has got a piece.
func (pr *price) countBehindNAT(n *neighbour, p PieceIndex) {
	if n.peer.Forwarded && pr.b.state.fetches() {
		_, bytes := pr.b.layout.Span(p)
		pr.b.origin.speed().debt.behindNAT += float64(bytes)
	}
}
