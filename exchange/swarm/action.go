package swarm

import (
	"time"

	"github.com/opencontainers/go-digest"
)

// Action is what the core asks of its driver. Actions are named in the imperative and carried out
// in order; their outcomes come back as events.
type Action interface{ action() }

// GiveUpReason says why a blob's session ended without the blob.
type GiveUpReason uint8

const (
	GaveUpOrigin    GiveUpReason = 1 // the origin refused or failed, and no peer has the blob
	GaveUpCorrupt   GiveUpReason = 2 // the origin's own bytes do not match the digest
	GaveUpAbandoned GiveUpReason = 3 // no local reader for Config.Linger, or Unwanted or Withdraw came
	GaveUpStore     GiveUpReason = 4 // the store had no room for it, or could not write it
)

// Reason says why a node reads from the origin. With any reason other than FirstCopy, the bytes may
// leave the origin a second time.
type Reason uint8

const (
	FirstCopy     Reason = iota // no node has the bytes, and this one has the lease on them
	NoRoom                      // the store has no room, and no other node fetches the blob
	PeersLate                   // the origin has won a race against the peers
	TimesOrigin                 // a step of a race, which shows how fast the origin sends
	PeerTrickles                // only peers that hardly send have the piece
	NothingComes                // nothing has come for long
	PeersSentJunk               // what peers sent did not match the digest
	ZoneLate                    // other zones send less than the origin would
	// Unverified is FirstCopy for a piece that a node has as a leftover. Only drivers tell the two apart.
	Unverified
)

// AnnounceState says, when a node announces a blob, whether the node has the blob yet.
type AnnounceState uint8

const (
	Fetching AnnounceState = 1 // this node is fetching it
	Holding  AnnounceState = 2 // this node has all of it
)

type (
	// Send sends a message to a peer. If the peer cannot be reached, the message is dropped, and
	// MemberLost reports that the peer is gone.
	Send struct {
		To  PeerID
		Msg Message
	}
	// FindProviders searches for nodes that have a blob, the cheapest source first: gossip, the
	// DHT key of the zone, the global DHT key. Answered by ProvidersFound.
	// If Patient is set, seeds fetch the blob meanwhile, so it is enough to ask expensive sources a
	// little later. If Urgent is set, all hosts that want the blob wait for this search, so it does not
	// wait for gossip.
	FindProviders struct {
		Digest  digest.Digest
		Patient bool
		Urgent  bool
	}
	// Announce publishes the state of a blob through gossip and, if Holding, the DHT.
	Announce struct {
		Digest digest.Digest
		State  AnnounceState
		Global bool // also under the DHT key that all zones share
	}
	// OpenBlob asks the store for room for a blob whose size is known now. Answered by Held, with
	// the pieces that an earlier run left, or by OpenFailed or StreamOnly.
	OpenBlob struct {
		Digest digest.Digest
		Size   int64
		Sparse bool // each piece takes its room when it comes
	}
	// ReserveBlob says that a blob which was begun for ranges is now fetched whole. It asks the
	// store for room for the whole blob, and only a failure is answered. The pieces in Stale count
	// as missing. Readers of ranges may still read them until the origin or a peer begins to
	// replace them; then the driver drops them.
	ReserveBlob struct {
		Digest digest.Digest
		Stale  Bitmap
	}

	// ReuseStale makes the pieces that ReserveBlob named in Stale count again. Answered by Held, if
	// the blob is still open.
	ReuseStale struct{ Digest digest.Digest }

	// SetWindow says which pieces of a streamed blob (StreamOnly) the driver keeps in memory:
	// those in Now. The driver forgets all others. A fetch waits before a piece that is in Later
	// but not in Now, and skips a piece that is in neither. The pieces in Passed are in the store, but
	// readers get them no more.
	SetWindow struct {
		Digest             digest.Digest
		Now, Later, Passed Bitmap
	}

	// PassOn hands a reader with Reading.MayPassOn back to the driver, which reads its range from
	// the origin. The core does so if the reader's next piece cannot be stored and only the origin
	// has it. Whole pieces would then cost the origin more than the range does.
	PassOn struct {
		Digest digest.Digest
		Reader uint64
	}

	// RequestPiece requests a piece from a peer. It ends in PieceArrived or PieceFailed, unless
	// cancelled.
	RequestPiece struct {
		To      PeerID
		Digest  digest.Digest
		Piece   PieceIndex
		Timeout time.Duration // after this it ends in PieceFailed with FailedTimeout
		// Passable: this node can pass the first blocks of the piece on while the others arrive. That
		// is not worth it if pieces take a few milliseconds.
		Passable bool
		// Follows says that the piece was still arriving at the peer when it was requested.
		Follows bool
		// Line is the connection to the peer on which to send the request, from 1 to MaxLines. It is
		// sent at once, and answered after those before it. With 0 the request needs a connection
		// for itself.
		Line int
	}
	// CancelPiece cancels a RequestPiece. No event follows, except one that is already under way.
	CancelPiece struct {
		To     PeerID
		Digest digest.Digest
		Piece  PieceIndex
	}
	// ServePiece starts to send the piece that a peer asked for in the PieceRequested with the
	// same Xfer. It ends in PieceServed.
	ServePiece struct{ Xfer uint64 }
	// RefusePiece refuses the piece that a peer asked for in the PieceRequested with the same
	// Xfer. No event follows.
	RefusePiece struct {
		Xfer uint64
		Wait time.Duration // busy: ask again after this; 0: this node does not have the piece
		Load uint8
	}

	// FetchOrigin reads Count pieces, from First on, from the origin in one request. If Count is
	// 0, it reads to the end of the blob. Count is always 0 while the size is unknown; then Bytes
	// may limit the request.
	FetchOrigin struct {
		Digest digest.Digest
		Fetch  uint64
		Origin OriginRef
		First  PieceIndex
		Count  uint32
		Bytes  int64 // unknown size: read this many bytes; 0: no limit
		Offset int64 // with Bytes: where they begin. The fetch fails unless a piece begins there
		// Passable says that the first piece is to be passed on while it arrives (OriginStarted).
		// Each further piece is passed on in this way if the piece before it took at least
		// PassTime.
		Passable bool
		// ForRanges says that the session fetches only ranges, so no digest check will follow.
		ForRanges bool
		Why       Reason
		// MayWait lets the driver leave the response unread between two pieces, for up to MaxLayerWait,
		// while lower layers or earlier pieces fill the link. It reports that by OriginDeferred.
		MayWait bool
		Layer   Layer
	}
	// ProbeOrigin measures the round trip to an origin, by asking whether a blob is there.
	// Answered by OriginProbed.
	ProbeOrigin struct {
		// Access asks instead whether the origin gives this node the blob. The driver begins a
		// read as for FetchOrigin, but keeps no byte.
		Access bool
		Digest digest.Digest
		Origin OriginRef
	}
	// ResumeOrigin answers OriginDeferred: the fetch is not to wait during the next MaxLayerWait.
	ResumeOrigin struct {
		Digest digest.Digest
		Fetch  uint64
	}
	// StopOrigin ends a FetchOrigin early. Pieces that were read before may still be reported;
	// OriginDone does not follow.
	StopOrigin struct {
		Digest digest.Digest
		Fetch  uint64
	}

	// Await tells the driver that another node is reading a blob of unknown size from the origin.
	// This may take long and is worth waiting for. The core repeats Await every few seconds as
	// long as an arbiter confirms that the other node is reading.
	Await struct {
		Digest digest.Digest
		Reader PeerID
	}

	// Verify asks the driver to check the whole blob against its digest and to store it. Answered
	// by Verified, VerifyFailed or PiecesLost.
	Verify struct{ Digest digest.Digest }
	// Discard drops all pieces of an incomplete blob, because their verification failed. The blob
	// stays open for new ones.
	Discard struct{ Digest digest.Digest }
	// Distrust tells the driver to refuse the pieces of a blob whose hashes were signed by
	// Attester or, with Strangers, by anybody who is not a known member. Requests for such pieces
	// end in PieceFailed with FailedDistrusted, and nothing is stored. This lasts until the
	// session ends, or until a Distrust of the same Attester with Ends.
	Distrust struct {
		Digest    digest.Digest
		Attester  PeerID
		Strangers bool
		Ends      bool
	}
	// GiveUp ends a session. Its readers fail with the reason; verified pieces stay on disk.
	GiveUp struct {
		Digest digest.Digest
		Reason GiveUpReason
	}
	// Quarantine reports that the core requests nothing from a peer until a given time. If that
	// time has already come, the quarantine is over. With Refuse the peer is isolated: the driver
	// refuses its attestations and requests.
	Quarantine struct {
		Peer   PeerID
		Until  Time
		Why    Failure
		Refuse bool
	}
	// Allow answers CreditUsed: the driver may take Bytes from outside the zone. The credit begins
	// After some time, and lapses when it has lasted For some more.
	Allow struct {
		Bytes      int64
		After, For time.Duration
	}
	// Silent reports that a peer gives no sign of life, so that others take over its work. With Over,
	// something has come from it again.
	Silent struct {
		Peer PeerID
		Over bool
	}
)

func (Send) action()          {}
func (FindProviders) action() {}
func (Announce) action()      {}
func (OpenBlob) action()      {}
func (ReserveBlob) action()   {}
func (SetWindow) action()     {}
func (ReuseStale) action()    {}
func (PassOn) action()        {}
func (RequestPiece) action()  {}
func (CancelPiece) action()   {}
func (ServePiece) action()    {}
func (RefusePiece) action()   {}
func (FetchOrigin) action()   {}
func (ProbeOrigin) action()   {}
func (ResumeOrigin) action()  {}
func (StopOrigin) action()    {}
func (Await) action()         {}
func (Verify) action()        {}
func (Discard) action()       {}
func (Distrust) action()      {}
func (GiveUp) action()        {}
func (Quarantine) action()    {}
func (Allow) action()         {}
func (Silent) action()        {}
