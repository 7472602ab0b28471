// Package topology has the table of the mesh's members (Map): name, zone, addresses and RTT of each
// host, whether it is connected, and when it was last seen. Other packages read it (Members, Hosts,
// Member, Name), and the exchange is told of changes (Config.Up and Config.Down). The package also
// keeps the connections that the mesh needs, and finds out this node's zone if none is configured.
//
// # The path of a member
//
//	Map.SetMember     topology.go    gossip has heard of a member
//	Map.Run           run.go         the loop: review says what is to be done now
//	  report                         calls Config.Up, and Config.Down when it is gone
//	  dial            dial.go        connects, if the member is among those that wanted selects
//	                                 (neighbours.go)
//	  ping            rtt.go         measures the RTT, and updates the coordinate (coordinates.go)
//	  inferZone       inferzone.go   lets zoneInferrer (inferrer.go) choose this node's zone
//
// members.go answers who is or was a member, dataaddr.go finds the addresses of a member's data
// port, path.go knows how a member is reached, liveness.go checks that it still answers, and
// zones.go summarises zones for operators.
//
// # Connections
//
// In a mesh of up to Sizes.Small members, every node connects to every other, so that a control
// connection exists before the first pull. In a larger mesh a node connects to all seeds and
// relays that it knows (at most maxRemote in other zones), and to members of its zone chosen by
// rendezvous hashing. It connects to other members on demand. If three dials to a member have
// failed, the node connects to another member in its place, and dials the first one less and less
// often. Few dials run at once, and if two nodes find each other at the same time, one of them
// waits.
//
// From Sizes.Large members on, the connections of an idle host do not grow with the mesh. Only
// seeds, relays and hosts that cannot be dialed stay connected to the relays. Other packages make their
// requests through Map.Host, which dials members on demand (ondemand.go), and the dialer closes such a
// connection when it is idle (idle.go). review looks only at the peers that are connected, wanted or
// have changed.
//
// If a member says that it cannot be dialed, or a dial has failed, other members are asked to
// forward a connection (Forwarders). The node goes on dialing, and replaces that connection by a
// direct one.
//
// Package p2p replaces a silent connection, and closes it if the host is gone. If only its process
// hangs, pings show that: after deadAfter unanswered rounds the node closes the connection and dials
// again.
//
// # Up and down
//
// A member is up while gossip knows it and it is connected, or does not need a connection.
// Config.Up is called when it comes up, and again when its zone, flags or data address have
// changed, or when its RTT has changed by a fifth. Config.Down is called when a needed connection
// breaks or gossip has lost the member.
//
// A member that needs no connection is also down in two cases (down.go). After a dial on demand
// has failed, it is down for a minute, and twice as long after each further failure, up to
// maxDownTime. If gossip has reported it as missing, it goes down after refuteTime, and stays down
// until it is heard from again. The nodes that watch a relay ping it at each election, so that
// they notice its death within seconds.
//
// # RTT
//
// Pings run on the control connections, which carry no bulk data, three per round. On a new
// connection the second round follows after initialInterval. The intervals then grow up to
// pingInterval, because pings cause most of the messages of an idle mesh. The RTT is the
// minimum of the last rttWindow rounds, because queues can only add to it.
//
// # Coordinates
//
// The same samples feed a Vivaldi coordinate (serf/coordinate), which the node sends in its
// presence. RTTs below minRTT count as minRTT. Adjustment terms are not used, because they spread
// one peer's false coordinate to all estimates. After about 100 samples, estimates between places
// are off by a few per cent. Estimates are used only to order members without a measured RTT: whom
// to dial first, and what the core knows of members that need not be connected. The errors of both
// coordinates are added to the estimate (Distance). Coordinates with an error above usableError
// are not used.
//
// A peer gains nothing from a false coordinate. A measured RTT always overrides it. If both
// coordinates claim to be good, but contradict the RTT (by contradictFactor and contradictSlack),
// the peer gets a strike, and a round that fits takes one back. From distrustAt strikes on, the
// coordinate is not used, even after the connection has ended. One sample moves this node by at
// most maxStep and raises its error by at most maxErrorRise. A sample is ignored if it is off by
// more than maxDeviation, and errors below minError count as minError.
//
// # Zones
//
// A node with a configured zone stays in it. CheckZone tells the operator if RTTs contradict that
// zone: if its members are mislabelFactor times as far away as those of another zone, and farther
// than nearRTT.
//
// A node without a configured zone (Config.Inferred) chooses its zone by these rules, which need
// no coordination. Once per ZoneWindow (30 s) it evaluates the connected members with a measured
// RTT.
//
//  1. Members within nearRTT (3 ms) are in the same place, those beyond farRTT (6 ms) are not, and
//     those in between do not count. A zone is in this place if more of its members are near than
//     far. "default" means undecided and is no zone.
//  2. If any name has two or more users (this node included), names with one user are ignored.
//     So one liar decides nothing against two nodes that agree, and two labelled nodes can rename
//     an inferred zone.
//  3. A label is a name that an operator chose. The best zone is the label that is nearest by
//     median RTT. Without labels it is the oldest inferred name. Inferred names have the form
//     auto-YYMMDD-HHMMSS-XXXXXX: the UTC time of founding and six characters for the founder. All
//     nodes order them alike. Names dated before 2025 or more than a day in the future do not
//     count.
//  4. An undecided node joins the best zone at once. If there is none for foundWindows (3), the node
//     with the least id of the undecided nodes nearby founds one. The others wait twice as long.
//  5. A node in a zone changes to another zone if that was the best for changeWindows (6) in a row.
//     It changes from one label to another only if the new zone is twice as near. If all other
//     members of its own zone are elsewhere for as many windows, the node founds a new zone.
//  6. Without members in sight nothing changes: a node that is alone, isolated or restarted keeps
//     its zone.
//
// If a place has two names, all nodes move to the older one. Relays connect to all zones, so both
// names are seen in meshes of any size. In simulations of 200 nodes in 3 places (noise, joins,
// restarts, churn, one liar; five seeds) each place ended up with one name, and nodes decided
// within 12 windows. 0 to 29 % of the nodes changed their zone once, and none twice.
//
// Gossip topics, DHT keys and the core are bound to a zone. So a change takes effect only in the
// next Map: Config.ZoneChanged reports it, and package node restarts its parts in the new zone.
//
// # Lifecycle
//
// Run owns all goroutines and returns when they have ended. All methods may be called from any
// goroutine. Run calls Up and Down one at a time, without a lock held.
package topology
