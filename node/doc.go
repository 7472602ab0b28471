// Package node is the composition root of meshd: it builds the parts of a node from one config.Config,
// connects them, runs them, and stops them in order. Run is all that a program needs. CheckConfig
// (checkconfig.go, checkfiles.go) makes all parts and runs none.
//
// # The packages below it
//
//	config      the settings, and the files of the data directory
//	backend     gives mirror and seed the exchange and the store, and the exchange its origins
//	mesh/       who is in the mesh, and how to reach them
//	admin/      the admin API and what it shows: status, pulls, doctor, fleet, metrics, the page
//	hostimages  shares the images that containerd has pulled without meshd
//	migrate     gives the blobs of earlier formats their names
//	systemd     notifications, and the sockets that outlive a restart
//
// # The parts
//
// Start with node.go, start.go and run.go. Each part has one constructor, which takes the earlier
// parts that it needs. In the tables below, the first file of each row defines the part.
//
// The type process outlives restarts. It holds the sockets, the rate limits and the history
// (process.go). openBase makes the parts that are quick to make:
//
//	identity    keys, and who may be a member      identity.go, trust.go, datadir.go
//	listeners   the open ports                     listen.go
//	upstream    the client for registries          upstream.go, setupfiles.go, tunnel.go
//	front       mirror, hub, gateway and proxy     front.go, port.go, proxy.go, files.go, hub.go,
//	                                               grantsfile.go, passwords.go
//	servers     HTTP servers, and their end        servers.go, downloads.go, admin.go, ready.go,
//	                                               systemd.go, successor.go
//
// openRest makes what may take long, and returns the node:
//
//	restarter       the zone, and when to restart    restart.go
//	disk            the store and the bucket         disk.go, owndisk.go, memorylimit.go
//	mesh            members, and who has what        mesh.go, host.go, seeds.go, findmesh.go,
//	                                                 addrfile.go, capacity.go, trustedseeds.go
//	zoneLimit       the rate limit of the zone       zonelimit.go
//	traces          spans for a collector            traces.go
//	blobs           the exchange, copies for seeds   blobs.go, copies.go, attestations.go,
//	                                                 seedlogins.go
//	nameService     names among peers, and on disk   names.go, tagpeers.go, tagsfile.go
//	census          the members of all zones         census.go
//	preheatService  jobs and kept images             preheat.go
//	twins           hosts with this identity         twins.go
//	api             the admin API                    admin.go
//	logins          turns for the node's passwords   loginturns.go
//
// On a seed, openRest also opens the end of the tunnel if that is configured (tunnel.go).
//
// Some parts call a part that is made after them. They hold that part in a value of type late,
// which provides it only once the node is complete. late.go lists all such parts. Callbacks within
// one part are explained at its constructor.
//
// runOnce runs the tasks of the parts in stages, and stops the stages in order. A task returns when
// its goroutines have ended. Some keep a file up to date (savefile.go, journal.go). At last, all
// that the constructors have opened is closed in reverse order (closers.go).
//
// # How the packages are connected
//
//	port -> mirror/hub, mirror/gateway, mirror/proxy, mirror/ollama, mirror
//	                                            each request, to the first that matches (clientKinds)
//	mirror/proxy  -> port                       pulls, as requests to the mirror
//	              -> mirror/origin              other requests to registries
//	mirror, mirror/hub -> mirror/names          what a name means, and who may have it
//	mirror/hub, mirror/gateway -> mirror/files  the version of a file, and its name in the mesh
//	mirror, mirror/files -> mirror/content      the bytes, from the exchange or the origin
//	mirror/names  -> mirror/origin              requests to registries
//	              -> mirror/names/tags          what trusted nodes know
//	              -> node/backend               manifests, pins, and which blobs the mesh has
//	seed/preheat  -> node/backend               the resolver and the exchange, without a client
//	exchange      -> seed/storage               blobs from the bucket, if there is one
//	              -> node/backend               blobs and files from their origins
//	              -> dht, dht/gossip            providers of a digest
//	              -> seed/copies                blobs for the zone's seed to keep (copies.go)
//	mirror/origin -> seed/tunnel                connections through a seed (seedTunnel)
//	              -> mirror/origin/logins       turns for logins (lateLoginTurns)
//	seed/harbor, seed/notify -> seed/preheat    jobs for Harbor and for pushed images
//	dht/gossip    -> mesh/topology              members, as they describe themselves
//	mesh/topology -> exchange                   members that are reachable, with RTT and address
//	mesh/reach    -> mesh/p2p, dht/gossip       whether members can dial this node (mesh.go)
//
// An arrow is a call, and not always an import. Where it runs to a higher floor
// (imports_test.go), the caller declares an interface or a function, and this package supplies it.
//
// # Restart within the process
//
// A node gets its zone from --zone, --zone-from or the file of an earlier run (package
// zonesource). Otherwise it infers the zone from round-trip times (package topology), and first
// looks for one close by (findmesh.go).
//
// Parts get the zone and the identity when they are made. So the node restarts in three cases: it
// infers a new zone, --zone-from responds late and names another zone, or it gives up an identity
// that another host has too (twins.go). It waits until no client pulls, stops, and starts again on
// the same listening sockets, in which clients queue meanwhile (restart.go). The counters of its
// parts start at 0.
//
// # Clients of a starting node
//
// Clients wait in the listen queue for a second at most (servers.go). If the node is not complete
// by then, they are served from the registry, the hub and the file servers themselves (front.go).
// A complete node that still looks for the mesh delays reads for up to another second
// (findmesh.go). So a slow disk or network does not hold up docker and containerd.
//
// # Who is a member
//
// Everybody with the mesh key is a member (package p2p), except for peers that the operator has
// revoked or that an allow list leaves out (trust.go). A node without --mesh-key makes its own
// key, and listens for peers on loopback only. A peer that speaks another version of the protocol
// stays connected, but is no member (outdated.go).
package node
