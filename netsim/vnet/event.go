package vnet

import "github.com/meshd-project/meshd/exchange/swarm"

// EventKind says what happened.
type EventKind uint8

const (
	EventWake    EventKind = iota // the agent's deadline may have passed
	EventNodeUp                   // the node starts
	EventMessage                  // a control message in Msg

	// Events at a provider.

	EventPieceRequested   // a peer requests Piece
	EventRequestCancelled // the requester cancelled Xfer
	EventUploadEnded      // an upload ended, with success if FlagOK is set

	EventLineFree // the next request of From on the line in Load may be answered

	// Events at a requester.

	EventRequestRefused // the provider refused Xfer; with Wait 0 it lacks the piece, else it is busy
	EventPieceStarted   // the first bytes of a piece arrived; with FlagPassable its first block
	EventProgress       // Bytes of the piece that Xfer brings, from a peer or the registry, have arrived
	EventPieceArrived   // Piece arrived
	EventTransferReset  // a transfer broke off

	// Events from the registry.

	EventOriginHead    // the header of a response
	EventOriginStarted // the first block of Piece arrived
	EventOriginPiece   // Piece arrived
	EventOriginDone    // a response is complete
	EventOriginFailed  // a request failed; Load is the swarm.OriginErrorKind

	// Events from the node itself.

	EventPullStarts  // the local client begins to pull
	EventTagResolved // the registry has told which manifest it is to get
	EventPullAgain   // it requests Blob again after a failure
	EventStoreOpened // the store can take Blob
	EventCreditUsed  // bytes from outside the zone wait for credit; Xfer of them came on the last one
	EventVerified    // Blob was checked as a whole

	// Events from the mesh.

	EventProviders  // discovery found the nodes in Msg, a []int32; FlagOK marks the last answer
	EventPeerFound  // connected to a peer
	EventPeerLost   // lost the connection to a peer
	EventTurnedAway // a peer had no room for a connection
)

// Bits of Event.Flags.
const (
	FlagOK      = 1 << iota
	FlagCorrupt // the sender's bytes do not match the piece's hash
	FlagForged  // the bytes are not the blob's, but match the hash that an attester signed
	// FlagPassable says that the first block of the piece is proven, so the receiver can pass the
	// piece on while the rest of it arrives. In a request it says that the requester wants to do
	// so.
	FlagPassable
	FlagArriving // of a Flow: its sender is still receiving the piece
	FlagWhole    // of a response of the registry: the first piece is not passed on before all of it is there
)

// Event is something that happens at a node. The meaning of the fields depends on Kind.
type Event struct {
	At       swarm.Time
	Node     int32 // that the event is for
	From     int32
	Kind     EventKind
	Flags    uint8
	Load     uint8
	Blob     int32
	Piece    uint32
	Attester int32 // the node that signed the piece's hash; -1: none
	Xfer     uint64
	Wait     int64 // nanoseconds
	Bytes    int32
	Msg      any
}
