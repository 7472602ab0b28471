// Package whole runs the scenarios of package netsim with whole nodes. It calls node.Run many times
// in one process, on the virtual clock of testing/synctest and on a network in memory (package
// memnet). So unlike the simulator it runs gossip, the DHT, libp2p's connections, the store and the
// mirror. Work takes no time on that clock, so a slow machine does not distort a result.
//
// # A run
//
//  1. Find reads a scenario (scenarios.go), and Check refuses the fields that whole nodes cannot run
//     (check.go). The scenario's Script says who pulls when, and whom the faults hit.
//  2. Run (run.go) makes the network (wiring.go), the images (image.go), a registry (registry.go) and a
//     name server (nameserver.go). Each node gets a data directory and its settings (install.go), and a
//     machine that starts, stops and kills it (machine.go).
//  3. When all nodes are ready, the script begins. Clients pull by tag through their mirrors (client.go),
//     and the faults happen (faults.go).
//  4. The Result (result.go) has the times of the clients, the bytes that the registry and the nodes have
//     counted, and with whom the nodes have talked (partners.go).
//
// Command is `make sim-whole` (command.go). It also runs each scenario with the policy alone, and
// writes both results below each other (compare.go).
//
// The tests also draw bursts of pulls on one host, which no scenario can describe (burst_test.go).
//
// # Limits
//
// The seed decides the identities of the nodes and the script. It does not decide the order of goroutines
// or the random choices of the nodes, so two runs differ in their details.
//
// The virtual clock moves only while all goroutines wait, and a wait for a sync.Mutex does not count. A
// run hangs if one goroutine waits for a mutex that another holds while it sleeps or waits for the
// network. SIGQUIT then shows both.
package whole
