package swarm

import (
	"time"

	"github.com/opencontainers/go-digest"
)

// Event is something that happened. The driver hands it to Step. Events are named in the past
// tense.
type Event interface {
	blob() digest.Digest // the blob that the event is about; empty if it is about the mesh or an upload
}

// Class says how urgently this node wants a blob.
type Class uint8

const (
	Background Class = 0 // preheat, or a seed that fetches for others
	Foreground Class = 1 // a local client waits
)

// OriginErrorKind says why the origin did not deliver. It decides whether this node tries again
// later or leaves the origin to other nodes.
type OriginErrorKind uint8

const (
	OriginUnreachable  OriginErrorKind = 1  // no connection, timeout or 5xx: may work later
	OriginUnauthorized OriginErrorKind = 2  // 401 or 403: these credentials do not suffice
	OriginNotFound     OriginErrorKind = 3  // 404
	OriginThrottled    OriginErrorKind = 4  // 429: wait for RetryAfter
	OriginRefused      OriginErrorKind = 5  // this node does not fetch from that registry for peers
	OriginNoRange      OriginErrorKind = 6  // the whole blob came, not the range
	OriginInvalid      OriginErrorKind = 7  // contradicting sizes, or a body that is too short
	OriginNearer       OriginErrorKind = 8  // only in Refuse: other seeds are better placed
	OriginWrongBytes   OriginErrorKind = 9  // only in Refuse: the pieces that the seed has read fail the digest check
	OriginAskerNearer  OriginErrorKind = 10 // only in Refuse: the asker's zone is nearer to the origin than the seed
)

// Failure says why a piece did not come from a peer, or why a peer is in quarantine.
type Failure uint8

const (
	FailedBusy     Failure = 1 // refused for load; not a fault
	FailedTimeout  Failure = 2
	FailedReset    Failure = 3 // connection refused or cut
	FailedNotFound Failure = 4 // the peer no longer has it
	FailedProtocol Failure = 5 // wrong length, unreadable answer
	FailedHash     Failure = 6 // the bytes do not match the attested hash
	// FailedDistrusted: the hash of the piece is signed by a node that the core named in Distrust
	// or Quarantine. This is not the fault of the peer that sent the piece.
	FailedDistrusted Failure = 7
	// FailedAttestation: the node signed wrong hashes.
	FailedAttestation Failure = 8
	// FailedFalseHave: the peer lacks pieces that it announced, and announced them again.
	FailedFalseHave Failure = 10
	// FailedUnresponsive: the peer accepts requests and does not begin to send, several times in
	// a row.
	FailedUnresponsive Failure = 11
	// FailedSlow: the peer sends slowly while others are fast.
	FailedSlow Failure = 12
	// FailedWrongSize: the peer told another size of a blob than the origin. It may have believed a
	// liar.
	FailedWrongSize Failure = 13
)

type (
	// Member reports a node of the mesh that is new or has changed. It may be repeated at any
	// time.
	Member struct {
		ID    PeerID
		Zone  string
		Seed  bool
		Relay bool          // it passes gossip between zones
		RTT   time.Duration // measured minimum; 0 while unknown
		// Unreachable: other members cannot connect to it, as behind NAT. Two such nodes need a third.
		Unreachable bool
		// Forwarded: pieces between the member and this node pass such a third node.
		Forwarded bool
		// Detour says that the third node is in a third zone, so that pieces from the member cross
		// two links between zones.
		Detour bool
	}
	// MemberLost reports that the connection to a peer broke or that it left.
	MemberLost struct{ ID PeerID }
	// Reconnected reports that a new connection to a peer has replaced a broken one. Messages and
	// requests for pieces may have been lost, in both directions.
	Reconnected struct{ ID PeerID }
	// TurnedAway reports that a peer is alive, but had no room for a connection. The messages to it are
	// lost.
	TurnedAway struct{ ID PeerID }
	// HostSilent reports that not even the kernel of a peer's host has answered for some seconds. It
	// is repeated while that lasts.
	HostSilent struct{ ID PeerID }
	// Received is a message from a peer.
	Received struct {
		From PeerID
		Msg  Message
	}

	// Wanted says that this node wants a blob. It may be repeated; the highest Class counts. Size
	// is -1 while unknown; peers and the origin may correct it. With NoSeeds no seed is
	// asked for the blob: the origin may want the local client's credentials.
	Wanted struct {
		Digest  digest.Digest
		Size    int64
		Origin  OriginRef
		Class   Class
		NoSeeds bool
		Layer   Layer
		// OriginAway says that the origin has just failed to answer.
		OriginAway bool
		// HasMirror says that the host has a mirror of its own for the origin.
		HasMirror bool
		// Small says that the blob has only some kB, as a manifest does, even if Size is unknown.
		Small bool
		// Sparse means that only the pieces that local readers need are fetched. It requires Size.
		// If Wanted comes again without Sparse, the session fetches the whole blob.
		Sparse bool
		// Rest, together with Sparse, makes the session fetch all other pieces as one more range.
		// Unlike a session for the whole blob, such a session keeps the leftovers of earlier
		// ranges. Rest does not apply with Oversized.
		Rest bool
		// Oversized, with Sparse, says that the store has no room for the whole blob. Most says that clients
		// have asked for over half of it.
		Oversized, Most bool
	}
	// Reading reports that local reader Reader (unique in the blob) waits at byte Off and will
	// read up to End (exclusive; -1: to the end). It is repeated each time the reader has moved
	// on by a piece or more.
	Reading struct {
		Digest   digest.Digest
		Reader   uint64
		Off, End int64
		// MayPassOn says that the driver can read this range from the origin without the core (see PassOn).
		MayPassOn bool
	}
	// ReadClosed reports that a local reader is gone.
	ReadClosed struct {
		Digest digest.Digest
		Reader uint64
	}
	// Unwanted withdraws a background want. The session ends unless somebody else needs it: a
	// local reader, a client that left a moment ago, or a peer that asked this node as a seed.
	Unwanted struct{ Digest digest.Digest }
	// InOtherImage says that a local client pulls a second image with this layer, on other lower layers.
	// A runtime downloads a layer only once, so no Wanted may tell of that client.
	InOtherImage struct{ Digest digest.Digest }
	// Held reports what the local store has. It answers OpenBlob, and comes before the first
	// message about a blob that the store has.
	Held struct {
		Digest digest.Digest
		Size   int64
		Have   Bitmap
		Closed bool // the blob is partial, and takes no pieces before OpenBlob; a session ignores this
		// FromRanges says that some of the pieces were fetched for readers of ranges.
		FromRanges bool
	}
	// OpenFailed reports that the store cannot take a blob. It answers OpenBlob if there is no
	// room, and may come later if a piece or the whole could not be written.
	OpenFailed struct{ Digest digest.Digest }
	// StreamOnly reports that the store has no room for a blob that local readers wait for, or
	// could not write a piece of it. The session goes on for those readers through memory;
	// SetWindow tells the driver what to keep there. Have lists the pieces that are in the store
	// and stay there. If the whole blob was verified but could not be made durable, Suspect is
	// set: the pieces on disk go only to local readers, who verify them.
	StreamOnly struct {
		Digest  digest.Digest
		Size    int64
		Have    Bitmap
		Suspect bool
	}
	// PiecesLost reports that the disk has damaged pieces of an incomplete blob, and that the store has
	// dropped them. It may also answer Verify.
	PiecesLost struct {
		Digest digest.Digest
		Pieces Bitmap
	}
	// Dropped reports that the local store does not have a blob, for example after an eviction.
	Dropped struct{ Digest digest.Digest }
	// ProvidersFound answers FindProviders with peers that have the blob or fetch it. It may come
	// several times; the last one has Done set.
	ProvidersFound struct {
		Digest digest.Digest
		Peers  []MemberRef
		Done   bool
	}

	// PieceRequested reports that a peer asks for a piece. The core answers with ServePiece or
	// RefusePiece. Xfer is the driver's number for this request, and the answer repeats it.
	PieceRequested struct {
		From   PeerID
		Digest digest.Digest
		Piece  PieceIndex
		Xfer   uint64
	}
	// PieceServed reports that the upload with the number Xfer ended, with or without success, or
	// that its requester went away while it waited.
	PieceServed struct {
		Xfer uint64
		OK   bool
	}
	// PieceStarted reports that the first bytes of a piece have come from a peer. Until then the
	// request may have waited in the peer's queue. If the piece comes in blocks, PieceStarted comes
	// again with Passable set once the first block is here: from then on the driver can serve the
	// piece while the rest of it arrives.
	PieceStarted struct {
		Digest   digest.Digest
		Piece    PieceIndex
		From     PeerID
		Passable bool
	}
	// PieceProgressed reports how many bytes of a piece have come from a peer so far. It comes every
	// ProgressInterval while bytes flow, so pieces that take less time have none.
	PieceProgressed struct {
		Digest digest.Digest
		Piece  PieceIndex
		From   PeerID
		Bytes  int64
		Held   bool // since the last report, a rate limit or the disk of this node has held the bytes up
	}
	// PieceArrived reports that a piece came from a peer, matched its attested hash and is
	// stored.
	PieceArrived struct {
		Digest   digest.Digest
		Piece    PieceIndex
		From     PeerID
		Hash     Hash
		Attester PeerID
		Took     time.Duration // from request to last byte
		Consumed bool          // streamed blob: the window has dropped it, or never took it
	}
	// PieceFailed reports that a request ended without a piece.
	PieceFailed struct {
		Digest digest.Digest
		Piece  PieceIndex
		From   PeerID
		Why    Failure
		Wait   time.Duration // with FailedBusy: ask again after this
		Load   uint8         // with FailedBusy
	}

	// OriginSized reports what the header of the origin's answer says. It comes before the first
	// byte of the blob.
	OriginSized struct {
		Digest digest.Digest
		Fetch  uint64
		Size   int64
		// Ranges says that the requested range is coming. If it is false, the whole blob is
		// coming, and is read to its end whatever was requested.
		Ranges bool
	}
	// OriginStarted reports that the first block of a piece from the origin is here: from then on
	// the piece may be passed on while the rest of it arrives.
	OriginStarted struct {
		Digest digest.Digest
		Fetch  uint64
		Piece  PieceIndex
	}
	// OriginProgressed is PieceProgressed for the piece that a fetch is bringing.
	OriginProgressed struct {
		Digest digest.Digest
		Fetch  uint64
		Bytes  int64
		Held   bool
	}
	// OriginDeferred reports that the driver has kept a fetch waiting for others until now (see
	// FetchOrigin.MayWait). It comes every ProgressInterval, and when the fetch goes on.
	OriginDeferred struct {
		Digest digest.Digest
		Fetch  uint64
	}
	// OriginPiece reports that a piece from the origin is stored. This node attests its hash.
	OriginPiece struct {
		Digest   digest.Digest
		Fetch    uint64
		Piece    PieceIndex
		Hash     Hash
		Consumed bool // as with PieceArrived
	}
	// OriginDone reports that a fetch ended after its last piece.
	OriginDone struct {
		Digest digest.Digest
		Fetch  uint64
	}
	// OriginFailed reports that a fetch ended early.
	OriginFailed struct {
		Digest     digest.Digest
		Fetch      uint64
		Kind       OriginErrorKind
		RetryAfter time.Duration
	}

	// OriginProbed answers ProbeOrigin.
	OriginProbed struct {
		Digest  digest.Digest
		Origin  OriginRef
		Access  bool            // as in ProbeOrigin
		RTT     time.Duration   // without Access; 0 if the probe failed
		Failure OriginErrorKind // with Access; 0 if the blob is there, or the driver cannot tell
	}

	// Verified answers Verify: the whole blob matches its digest and is stored.
	Verified struct{ Digest digest.Digest }
	// VerifyFailed answers Verify: the SHA-256 of the whole does not match.
	VerifyFailed struct {
		Digest     digest.Digest
		FromMirror bool // this node has read pieces from a mirror, and asks the registry first from now on
	}
	// Disproved reports that some of our pieces differ from the verified blob of a peer, or from
	// what the origin sends now.
	Disproved struct{ Digest digest.Digest }

	// HostMeasured reports what this host can do now. The driver repeats it while sessions last.
	HostMeasured struct {
		// Work is how much processor time this process has needed in each second, including the time
		// for which it waited. Its threads are added up, so that it may be more than a second.
		// It is 0 while there are processors to spare.
		Work time.Duration
		// Limit is the highest rate, in bytes a second, at which this node may read from origins;
		// 0: any rate.
		Limit int64
		// Budget is the rate at which the whole zone may take bytes from outside; 0: any rate.
		Budget int64
	}
	// CreditUsed reports that bytes from outside the zone wait, because the node's credit is used up
	// or has lapsed. Answered by Allow, and not repeated before.
	CreditUsed struct {
		Bytes  int64 // read on the last credit
		Budget int64 // as in HostMeasured, but not 0
	}

	// Tick reports that the time given by Deadline has come.
	Tick struct{}
)

func (Member) blob() digest.Digest             { return "" }
func (MemberLost) blob() digest.Digest         { return "" }
func (Reconnected) blob() digest.Digest        { return "" }
func (TurnedAway) blob() digest.Digest         { return "" }
func (HostSilent) blob() digest.Digest         { return "" }
func (Received) blob() digest.Digest           { return "" }
func (e Wanted) blob() digest.Digest           { return e.Digest }
func (e Reading) blob() digest.Digest          { return e.Digest }
func (e ReadClosed) blob() digest.Digest       { return e.Digest }
func (e InOtherImage) blob() digest.Digest     { return e.Digest }
func (e Unwanted) blob() digest.Digest         { return e.Digest }
func (e Held) blob() digest.Digest             { return e.Digest }
func (e OpenFailed) blob() digest.Digest       { return e.Digest }
func (e StreamOnly) blob() digest.Digest       { return e.Digest }
func (e PiecesLost) blob() digest.Digest       { return e.Digest }
func (e Dropped) blob() digest.Digest          { return e.Digest }
func (e ProvidersFound) blob() digest.Digest   { return e.Digest }
func (e PieceRequested) blob() digest.Digest   { return e.Digest }
func (PieceServed) blob() digest.Digest        { return "" }
func (e PieceStarted) blob() digest.Digest     { return e.Digest }
func (e PieceProgressed) blob() digest.Digest  { return e.Digest }
func (e PieceArrived) blob() digest.Digest     { return e.Digest }
func (e PieceFailed) blob() digest.Digest      { return e.Digest }
func (e OriginSized) blob() digest.Digest      { return e.Digest }
func (e OriginStarted) blob() digest.Digest    { return e.Digest }
func (e OriginProgressed) blob() digest.Digest { return e.Digest }
func (e OriginDeferred) blob() digest.Digest   { return e.Digest }
func (e OriginPiece) blob() digest.Digest      { return e.Digest }
func (e OriginDone) blob() digest.Digest       { return e.Digest }
func (e OriginFailed) blob() digest.Digest     { return e.Digest }
func (e OriginProbed) blob() digest.Digest     { return e.Digest }
func (e Verified) blob() digest.Digest         { return e.Digest }
func (e VerifyFailed) blob() digest.Digest     { return e.Digest }
func (e Disproved) blob() digest.Digest        { return e.Digest }
func (HostMeasured) blob() digest.Digest       { return "" }
func (CreditUsed) blob() digest.Digest         { return "" }
func (Tick) blob() digest.Digest               { return "" }
