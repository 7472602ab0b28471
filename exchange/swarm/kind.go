package swarm

// kind says how much of its blob a session fetches. While a session lasts, its kind only moves down
// this list, by widenTo.
type kind uint8

const (
	// ranges fetches only the pieces that readers need, as for a lazy puller.
	ranges kind = iota
	// oversizedRanges fetches ranges of a blob that the store cannot hold whole, so this node will
	// never verify the blob. Even a seed of another zone is asked to read them.
	oversizedRanges
	// oversizedDownload is oversizedRanges after clients have asked for over half of the blob. They
	// probably download all of it, so the session takes leftovers only from seeds.
	oversizedDownload
	// wholePending wants all pieces, but the store has opened the blob for ranges. Until
	// becomeWhole, the session still fetches only what readers need.
	wholePending
	// whole fetches all pieces.
	whole
)

// kindFor returns the kind of session that a local client asks for.
func kindFor(e Wanted) kind {
	switch {
	case !e.Sparse:
		return whole
	case !e.Oversized:
		return ranges
	case !e.Most:
		return oversizedRanges
	}
	return oversizedDownload
}

// onlyRanges reports whether nobody wants the whole blob.
func (k kind) onlyRanges() bool { return k < wholePending }

// isSparse reports whether only the pieces that readers need are fetched now.
func (b *blob) isSparse() bool { return b.kind != whole || b.state == streaming }

// widenTo changes the kind of the session, unless the session is past that kind already.
func (s *session) widenTo(k kind) { s.kind = max(s.kind, k) }

// wantRanges adds a client that wants ranges to the session under way.
func (b *blob) wantRanges(k kind) {
	b.widenTo(k)
	if k == oversizedDownload {
		b.neighbours.forgetPassedOver()
	}
}

// wantWhole makes a session for ranges fetch the whole blob. This node then no longer reads from
// the origin on its own. If it is not among the nodes that read the whole blob from there, it stops
// all its requests and gives its leases back.
func (b *blob) wantWhole() {
	if !b.kind.onlyRanges() {
		return
	}
	b.widenTo(wholePending)
	b.progressed()
	b.discovery.forgetRefusals() // these were about ranges
	b.discovery.forgetSeedQueries()
	switch b.state {
	case sizing:
		b.becomeWhole()
	case opening: // handleHeld does the rest
		b.forgetStaleRanges()
	case fetching:
		b.reserveWhole()
		if _, in := b.origin.group(); !in {
			b.stopAll()
		}
	}
	b.neighbours.forgetPassedOver()
	b.neighbours.greetAgain("") // our pieces are no leftovers any more
	for _, m := range b.discovery.willingSeeds() {
		b.discovery.askSeed(m)
		b.neighbours.greet(m.ID, byItself) // so that it knows our pieces before it begins to read
	}
}

// becomeWhole makes the session fetch all pieces from now on.
func (b *blob) becomeWhole() {
	b.widenTo(whole)
	b.targetAll()
}
