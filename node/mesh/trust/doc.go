// Package trust decides which nodes with the mesh key may be members. The operator can give each
// node an allow list of peer ids, and can sign a list of revoked peer ids once, which the nodes
// pass on to each other.
//
// # The path of a revocation
//
//	List.Sign         list.go    `meshd revoke` signs the list with the operator's key
//	Gate.Take         gate.go    the first node verifies and applies it (Parse)
//	disconnectRefused spread.go  closes connections to revoked peers
//	Gate.Run          spread.go  exchanges lists with all peers, which call Take in turn
//	Admits            gate.go    refuses new connections of revoked peers
//
// allow.go parses allow lists, key.go makes and parses the operator's keys.
//
// # Revocation list
//
// The list is a text document, signed with the operator's ed25519 key. Nodes know the public key.
//
//	meshd-revoked/1
//	serial NUMBER
//	PEER                  one per line, sorted, at most MaxPeers
//	signature BASE64      over all bytes before this line
//
// A node applies a list only if the signature is right and the serial is higher than that of its
// current list. So an old list cannot be replayed, and only the operator can add or remove peers.
// The list is saved to disk and verified again when it is read. Each list has exactly one form:
// Parse refuses what List.Sign would not write.
//
// # Exchange between nodes
//
// Protocol /meshd/revoked/1: each side of a stream sends one frame, which is 4 bytes of length
// (big endian) and the list, or nothing. A node exchanges lists over each connection that it has
// dialed, with all peers when its list has changed, and with a random peer every minute. Revoked
// peers are disconnected first, so they may never receive the list.
//
// # What a revoked peer cannot do
//
// Gate is libp2p's connection gater. A peer that is not admitted gets no control connection, and
// therefore no DHT, no gossip, and no data, because the data port serves only connected peers.
// Package node also ignores its attestations and what gossip says about it.
//
// # Limits and concurrency
//
// A list has at most MaxList bytes. At most 16 streams are served at once, each for at most 5 s.
// A Gate may be used concurrently. Run returns when its goroutines have ended.
package trust
