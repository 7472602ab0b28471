// Package dataport carries pieces of blobs between nodes, over HTTP/1.1 on a TCP port of its own.
// Bulk data never touches the libp2p connections, so that pings and control messages on them are
// not delayed.
//
// Pieces go over TLS with the libp2p identities of both nodes. Two nodes that both set
// Config.Plaintext send them unencrypted on the same port: the asker then proves who
// it is with a ticket that the other node gave it over their libp2p connection, and the answer is
// signed with the same ticket.
//
// # Asking for a piece
//
//	client.go     Get: send a request to a peer, over TLS or in plaintext
//	ways.go       connect to it, by the first way that works
//	lines.go      send many requests at once on one connection to a far peer
//	receive.go    read from the socket in large portions, and wake up rarely
//	record.go     how much of a TLS record has been read
//	tickets.go    tickets for plaintext: given, asked for, kept
//	clock.go      Clock: ask a peer for the time
//
// # Answering
//
//	listener.go   accept connections
//	conn.go       tell TLS from plaintext by the first byte; send large portions
//	limits.go     how many connections there may be: in all, of one peer, and of strangers
//	server.go     authenticate the peer, parse the request, call the Handler
//	send.go       Request.Send: the piece's bytes, at the allowed rate
//
// # Peers that cannot be dialed
//
//	call.go       the peer dials this node, and serves on that connection
//	forward.go    both dial a third member, which joins the two connections
//	openconns.go  Attend; connections end with the control connection to their peer
//
// Both ways give a bare connection, on which TLS or plaintext run from end to end as usual.
//
//	/meshd/call/V     → secret (16 bytes)
//	/meshd/forward/V  → secret, length of a peer id (1 byte), the id  ← 0xca: call now
//	a call            → 0xca, 15 bytes of the secret's SHA-256        ← 0xca
//
// No request names an address. A node calls a member only at an address where it would dial that
// member for pieces, and it sends no bytes there that the member has chosen.
//
// If TCP does not acknowledge a request on a reused connection, and a new connection succeeds
// first, the request is sent again.
//
// Only members that are connected over libp2p are answered. When there are too many connections,
// one whose other end has not proved that it is a member is closed to make room.
//
// A Port may be used from any goroutine.
package dataport
