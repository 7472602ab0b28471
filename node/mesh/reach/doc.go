// Package reach finds out whether the nodes of a mesh can connect to each other's two ports. A
// node cannot test its own ports, because a firewall may allow outgoing connections and block
// incoming ones. So it asks other members to test them (Ask). A Watch does so all the time, and
// makes the node advertise the outcome: that others cannot dial it, or at which address outside of
// a NAT they can. libp2p's AutoNAT would test only public addresses, and not the data port. Its
// observed addresses need dials from the listening port.
//
// # Protocol
//
// A node asks for a test by opening a stream, and gets one JSON object:
//
//	/meshd/reach/V   → {"control": true, "data": false, "strangers": ["10.0.0.4"],
//	                    "from": "203.0.113.7", "control_at_from": true, "data_at_from": true}
//
// Strangers are the IP addresses from which somebody keeps connecting with another mesh key. A node
// with the wrong key is not in the mesh, so only the nodes that it tries to reach know of it.
//
// # What nobody can do with it
//
// Only members can ask. A node tests the addresses that the asking member announces in its
// presence, to which all nodes connect anyway, and the address from which the member has
// connected. It reports success only if that very member answers there and proves its key, so its
// answers reveal nothing about other servers. Addresses, time and the number of questions are
// bounded.
//
// All methods may be called from any goroutine.
package reach
