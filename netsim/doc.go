// Package netsim simulates image pulls by meshd on up to a few thousand nodes, in one
// process and in virtual time. Each node runs the unmodified policy core of the daemon
// (exchange/swarm); netsim replaces everything around it. For comparison, rival systems can run on
// the same network.
//
// # How a simulation runs
//
//  1. Find, spec.Expand or spec.Parse read a scenario: the nodes, their network, what they pull,
//     and what goes wrong. Package spec decodes and checks the file.
//  2. Run starts the run. For meshd, newWorld makes a vnet.Topology, which draws
//     everything random, a vnet.Engine, and a host for each node. It also schedules when hosts
//     begin to pull (schedule.go) and the faults (fault.go). If the nodes are not new, their
//     earlier pulls are run first (earlier.go).
//  3. world.play calls vnet.Engine.Run. The engine hands each host its events (host.Handle).
//     The host translates them for its core (host.step) and carries out the core's actions
//     (host.execute): it sends messages (messages.go), transfers pieces (transfer.go) and reads
//     from the registry (origin.go). client.go is the local client that pulls the image. It may
//     ask for the manifest first (manifest.go).
//  4. A watcher ends the run when all pulls have ended and Scenario.Settle has passed, or with a
//     *report.StalledError after a virtual minute without progress.
//  5. world.result collects a Result. It can be written as JSON, as a table and as pictures
//     (package report).
//
// For a rival system Run calls rival.Run instead of steps 2 to 5.
//
// The same scenario and seed give the same result, byte for byte, on any number of processors;
// only the wall time differs. Runs share nothing and leave nothing behind.
//
// # Packages
//
//	netsim/spec      reads scenario files
//	netsim/quantity  sizes, rates, durations and shares in them
//	netsim/vnet      the virtual network, its nodes and its time
//	netsim/rival     models of other systems
//	netsim/report    results, goals, tables and pictures
//	netsim/explore   checks random fleets against meshd's promises
//	netsim/plan      predicts rollouts in a running mesh, and compares placements of seeds
//	netsim/whole     runs scenarios with whole nodes, in one process on a virtual clock
//	netsim/lab       runs scenarios with real processes, to calibrate the simulator
//	netsim/testbed   starts meshd processes and registries for lab, demo and tests
//
// # Model
//
// Transfers are flows over links of fixed capacity: the uplink and downlink of each host, the
// pipes out of and into each zone, pipes between pairs of zones, and the registry's egress. They
// share the links max-min fairly at every moment. A flow is also limited to one TCP window for
// each round trip, and slows down with packet loss. Slow start is a delay before the transfer
// (vnet.Conn.SlowStart); it returns after a second of idle time, as in Linux. The first request on
// a connection waits for TCP and TLS, the first to the registry for its challenge and token as well.
// Requests on one connection to another zone are answered in order.
// The way to a registry in another zone includes the round trip between the two zones.
//
// A zone's limit is kept by the cores, as in the daemon: bytes from outside the zone flow only while
// their receiver has credit (vnet/credit.go). Receive buffers are not modelled.
//
// Control messages take half a round trip and the time of handling. Between two nodes they arrive
// in order; a lost one arrives after a retransmission. They are counted with their sizes in
// package wire, but take no capacity: they are some hundredths of a per cent of the bytes. Gossip
// and the DHT answer after measured delays. A node hashes and writes a piece at a fixed rate after
// its last byte. Each pair of nodes has its own latency, drawn once.
//
// A node knows its zone, all seeds and relays, and some contacts in other zones; in a small mesh
// all nodes know each other. A killed node resets its connections, unless it dies silently; a
// stopped one keeps them. A zone that is cut off loses its connections after some silence. The
// client reads each layer in order, as fast as it arrives, and its node fetches the next ones ahead.
//
// Each peer with which a host exchanges messages is a partner, and takes one of its connections
// until the run ends. A host that has Link.Connections partners refuses new ones (partners.go).
//
// A host that cannot be dialled calls back, which takes one more round trip for a new connection.
// Pieces between two such hosts cross the links of a third node as well (vnet/forward.go), but
// their latency stays that of the direct way.
//
// If the scenario has processors, they are one more link, which all transfers cross. A host that
// waits for a processor handles its events late, and then all at once (turns.go).
//
// Not modelled: disks slower than the network, unfairness of TCP, queues in switches, the
// registry's rate limits, and the order in which a driver reads the registry's responses.
//
// # Bound
//
// Results are multiples of the least time that the last host needs with any system: see
// vnet.Topology.Bound.
//
// # Invariants
//
// Every event for a core and every action of it is checked against the rules at type checker
// (invariant.go). The first violation ends the run with an *InvariantError. Options.Record writes
// all events and actions to a file.
package netsim
