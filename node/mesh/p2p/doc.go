// Package p2p makes the libp2p host by which a node talks to the other members: its identity, and
// the private network of those who have the mesh key. The host speaks TCP, TLS and yamux, nothing
// else. On a sockets.Network it has a transport of its own (virtual.go).
//
// # Mesh keys
//
// A mesh has one key, which encrypts every connection (libp2p's private network). A connection
// fails if the two sides have no key in common. To replace the key of a running mesh, the operator
// puts a new key in front of the old one in the key file (RotateMeshKey), distributes that file,
// and later removes the old key (RetireMeshKey). The Keyring reads the file again when it changes.
// It dials with the first key, falls back to the second, accepts both, and replaces its old
// connections as soon as the peers have the new key.
//
// # Addresses
//
// OwnAddrs has the addresses that the node tells others, and follows those of the host
// (ownaddrs.go). AddrFilter leaves out those that are of no use (addrs.go).
//
// # Peers that cannot dial each other
//
// They connect through a member that is connected to both (forward.go). Such a connection is
// encrypted from end to end like any other. It carries control messages only; for pieces see
// exchange/dataport.
//
// # Full peers
//
// A dial to a peer that has reached its limit of connections fails with
// network.ErrResourceLimitExceeded (full.go).
//
// # Silent connections
//
// A connection is silent if the other host acknowledges nothing for a moment. Its kernel sends the
// acknowledgements, so a busy process is not silent. The network may have a short break, a firewall
// may have forgotten the connection, or the host may be gone. The node dials a new connection beside
// the silent one, and closes the silent one if it stays silent while another one answers. If none
// answers, the node gives the host up (silent.go).
package p2p
