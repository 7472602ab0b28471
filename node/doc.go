// Package node is the composition root of meshd: it builds the parts of a node from one Config,
// connects them, runs them, and stops them in order. Run is all that a program needs. exports.go
// gathers the types by which programs configure a node and read its admin API. CheckConfig
// (checkconfig.go, checkfiles.go) makes all parts and runs none.
//
// # The parts
//
// Read node.go, start.go and run.go. One constructor makes each part, and takes the earlier parts
// that it needs. The first file of a row has the part.
//
// The process outlives restarts, with the sockets, rate limits and history (process.go). openBase
// makes what is quick to make:
//
//	identity    keys, and who may be a member      identity.go, trust.go, datadir.go
//	listeners   the open ports                     listen.go
//	upstream    the way to registries              upstream.go, setupfiles.go, tunnel.go
//	front       mirror, hub, gateway and proxy     front.go, port.go, proxy.go, files.go, hub.go
//	servers     HTTP servers, and their end        servers.go, downloads.go, admin.go, ready.go, systemd.go,
//	                                               successor.go
//
// openRest makes what may take long, and returns the node:
//
//	restarter       the zone, and when to restart    restart.go
//	disk            the store and the bucket         disk.go, memorylimit.go
//	mesh            members, and who has what        mesh.go, host.go, seeds.go, findmesh.go,
//	                                                 addrfile.go, capacity.go
//	traces          spans for a collector            traces.go
//	blobs           the exchange, copies for seeds   blobs.go, copies.go, attestations.go, seedlogins.go
//	nameService     names among peers, and on disk   names.go, tagpeers.go, tagsfile.go
//	census          the members of all zones         census.go
//	preheatService  jobs and kept images             preheat.go
//	twins           hosts with this identity         twins.go
//	api             the admin API                    admin.go
//	logins          turns for the node's passwords   loginturns.go
//
// Some parts call a part that is made after them. They hold it as a late, which gives it out only
// when the node is complete. late.go lists all of these. Callbacks within one part are explained at
// its constructor.
//
// runOnce runs the tasks of the parts in stages, and stops the stages in order. A task returns when
// its goroutines have ended. Some keep a file up to date (savefile.go, linefile.go). At last, all
// that the constructors have opened is closed in reverse order (closers.go).
//
// # How the packages are connected
//
//	mirror, mirror/hub, seed/preheat -> mirror/names   what a name means, and who may have it
//	         -> node/content, node/files   its bytes, from the exchange or the registry
//	mirror/names -> seed/origin   requests to registries
//	         -> node/tags         what trusted nodes know
//	         -> node/content      manifests and pins
//	port     -> mirror, mirror/hub, mirror/gateway, mirror/ollama, mirror/proxy
//	                              each request of a client, to the first kind that it matches (clientKinds)
//	mirror/proxy -> port          pulls, as requests to the mirror
//	         -> seed/origin       all other requests to registries
//	exchange -> seed/origin       ranges of blobs (content.Origin)
//	         -> dht, dht/gossip   providers of a digest
//	         -> seed/copies       blobs for the zone's seed to keep (copies.go)
//	seed/origin -> seed/tunnel    connections through a seed (seedTunnel)
//	         -> node/logins       turns for logins (lateLoginTurns)
//	seed/harbor, seed/notify -> seed/preheat   jobs for Harbor and for pushed images
//	gossip   -> topology          members, as they describe themselves
//	topology -> exchange          members that are reachable, with RTT and data address
//	reach    -> node/p2p, gossip  whether members can dial this node, and where (mesh.go)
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
// has them served from the registry, the hub and the file servers themselves (front.go). So
// docker and containerd, which systemd starts after meshd, never wait for the disk or the network.
//
// # Who is a member
//
// Everybody with the mesh key is a member (package p2p), except for peers that the operator has
// revoked or that are not on the allow list (trust.go). A node without --mesh-key makes its own
// key and listens on loopback only.
package node
