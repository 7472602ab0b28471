package exchange

import "github.com/meshd-project/meshd/exchange/swarm"

// reasonNames says why a node has read from an origin, for logs, metrics and the list of pulls.
var reasonNames = [...]string{
	swarm.FirstCopy:     "first_copy",
	swarm.NoRoom:        "no_room",
	swarm.PeersLate:     "peers_late",
	swarm.TimesOrigin:   "probe",
	swarm.PeerTrickles:  "peer_trickles",
	swarm.NothingComes:  "nothing_comes",
	swarm.PeersSentJunk: "wrong_bytes",
	swarm.ZoneLate:      "zone_late",
	swarm.Unverified:    "unverified",
}

const (
	// ReasonPassedOn is the reason for the bytes that Config.PassedOn counts.
	ReasonPassedOn = "passed_on"
	// retiredReason no longer occurs. Dashboards may still ask for it.
	retiredReason = "client_waits"
)

// bytesByReason returns Status.OriginBytes.
func (rs *originReads) bytesByReason(passedOn int64) map[string]int64 {
	all := map[string]int64{ReasonPassedOn: passedOn, retiredReason: 0}
	for why, name := range reasonNames {
		all[name] = rs.fetched[why].Load()
	}
	return all
}

// originSupplier returns the Supplier of the pieces that are read from the origin for a reason.
func originSupplier(why swarm.Reason) Supplier {
	if why == swarm.FirstCopy {
		return Supplier{Source: fromOrigin}
	}
	return Supplier{Source: fromOrigin, SecondCopy: reasonNames[why]}
}

// reasonFor returns why piece i is read from the origin. This package sometimes knows a more exact
// reason than the core.
func (f *originFetch) reasonFor(i swarm.PieceIndex) swarm.Reason {
	switch p := f.pull; {
	case f.Why != swarm.FirstCopy:
	case f.again, p.offers.isLeftover(i):
		return swarm.Unverified
	case f.mirrors.provedWrong.has(p.digest):
		return swarm.PeersSentJunk
	case f.ForRanges && f.storage.isOversized(p, f.layout.Size):
		return swarm.NoRoom
	}
	return f.Why
}

// logSecondCopy says, once for each blob and reason, that bytes may leave the origin a second time.
func (p *pull) logSecondCopy(a swarm.FetchOrigin) {
	if bit := uint32(1) << a.Why; a.Why != swarm.FirstCopy && p.loggedReasons.Or(bit)&bit == 0 {
		log.Infow("reading a second copy from the origin", "blob", a.Digest, "origin", a.Origin.Registry, "reason", reasonNames[a.Why])
	}
}
