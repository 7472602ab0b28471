// Package node is the composition root of meshd: it builds the parts of a node from one Config,
// connects them, runs them, and stops them in order. Run is all that a program needs. exports.go
// gathers the types by which programs configure a node and read its admin API.
//
// # How the parts are connected
//
//	mirror   -> exchange          blobs (mirrorBlobs)
//	                              several ranges at once, or these from the registry (rangeBlobs)
//	         -> seed/origin       requests to registries
//	                              blobs that the mesh does not deliver (directBlob)
//	         -> exchange/store    public manifests (manifests)
//	port     -> mirror, mirror/hub, mirror/gateway, mirror/ollama, mirror/proxy
//	                              each request of a client, to the first kind that it matches (clientKinds)
//	mirror/proxy -> port          pulls, as requests to the mirror
//	         -> seed/origin       all other requests to registries
//	exchange -> seed/origin       ranges of blobs (exchangeOrigin)
//	         -> dht, dht/gossip   providers of a digest
//	         -> seed/copies       blobs for the zone's seed to keep (copies.go)
//	seed/origin -> seed/tunnel    connections through a seed (seedTunnel)
//	seed/preheat -> exchange      blobs, after those that clients want (preheatBlobs)
//	         -> mirror, seed/origin   manifests, with the operator's credentials (preheatOrigin)
//	seed/harbor, seed/notify -> seed/preheat   jobs for Harbor and for pushed images
//	gossip   -> topology          members, as they describe themselves
//	topology -> exchange          members that are reachable, with RTT and data address
//	reach    -> node/p2p, gossip  whether members can dial this node, and where (network.go)
//
// These packages know each other only through interfaces that they declare themselves, which the
// types in brackets implement. imports_test.go checks the directions of imports.
//
// # Restart in another zone
//
// A node gets its zone from --zone, --zone-from or the file of an earlier run (package
// zonesource). Otherwise it infers the zone from round-trip times (package topology). All parts
// get the zone when they are made, so a node that infers a new zone restarts within the process:
// it waits until nothing is being pulled, stops, and starts again on the same listening sockets,
// in which clients queue meanwhile (restart.go). Its counters start at 0 again. A node that knows
// no zone when it starts looks for one close by (findmesh.go).
//
// # Clients of a starting node
//
// Clients wait for a starting node for a second at most. If it is not complete by then, the port
// has them served from the registry, the hub and the file servers themselves (openServers). So
// docker and containerd, which systemd starts after meshd, never wait for the disk or the network.
//
// # Who is a member
//
// Everybody with the mesh key is a member (package p2p), except for peers that the operator has
// revoked or that are not on the allow list (trust.go). A node without --mesh-key makes its own
// key and listens on loopback only.
//
// # Concurrency
//
// openParts makes all parts in one goroutine. runOnce runs them in groups, by the stage in which
// they stop; a part's Run returns when its goroutines have ended.
package node
