package swarm

// state says how far this node has come with a blob. Only the transitions below set it; the table
// in doc.go says when.
type state uint8

const (
	idle      state = iota // not wanted here, and the store has reported nothing of it
	partial                // not wanted here; peers may get the pieces in the store
	sizing                 // wanted, of unknown size
	opening                // wanted; the store has been asked for room
	fetching               // wanted; pieces are missing
	streaming              // fetching through memory, since the store has no room
	verifying              // every piece is here; the whole is being checked
	held                   // whole, checked and stored
)

// wanted reports whether a session is under way.
func (s state) wanted() bool { return s >= sizing && s <= verifying }

// incomplete reports whether a session still lacks pieces, or the size.
func (s state) incomplete() bool { return s >= sizing && s <= streaming }

// fetches reports whether missing pieces are requested from peers.
func (s state) fetches() bool { return s == fetching || s == streaming }

// knowsPieces reports whether we know which pieces are here.
func (s state) knowsPieces() bool { return s == partial || s >= fetching }

// becomeIdle forgets which pieces of the blob are here.
func (b *blob) becomeIdle() {
	b.state = idle
	b.clearPieces()
}

func (b *blob) becomePartial() { b.state = partial }

func (b *blob) becomeSizing() { b.state = sizing }

// becomeOpening asks the store for room, now that the size is known.
func (b *blob) becomeOpening() {
	b.state = opening
	b.emit(OpenBlob{Digest: b.digest, Size: b.size, Sparse: b.isSparse()})
}

// becomeFetching also asks for room if the whole blob was wanted while its ranges were verified.
func (b *blob) becomeFetching() {
	b.state = fetching
	if b.kind == wholePending {
		b.reserveWhole()
	}
}

// becomeStreaming goes on without room in the store, which has some pieces (have). If they are
// suspect, only local readers may get them.
func (b *blob) becomeStreaming(have Bitmap, suspect bool) {
	b.state = streaming
	b.setPieces(have.Clone())
	b.stream = stream{part: b.part(), suspect: suspect, kept: have.Clone()}
}

// becomeVerifying has the whole blob checked.
func (b *blob) becomeVerifying() {
	b.state = verifying
	b.stopAll()
	b.emit(Verify{Digest: b.digest})
}

func (b *blob) becomeHeld() { b.state = held }
