// Package bootstrap finds the way into the mesh, and back into it after a split.
//
// It connects to the addresses that the operator gave by --bootstrap (spec.go, targets.go,
// bootstrap.go). It looks them up again every few seconds, so it finds a node that has replaced
// another one (answers.go). If there are many addresses, it does so every two minutes. While the
// name server does not answer, it asks more than once a second (lookup.go), and goes by the last
// answers, also those of an earlier run (lastnames.go).
//
// It also remembers the members that the node has been connected to, for a week and over restarts
// (saved.go, peersfile.go). It tries those that are lost, with growing pauses, and connects to
// whichever member answers at their addresses (rejoin.go). So the parts of a mesh find each other
// again, even if the hosts of --bootstrap are gone. The same memory tells which members should be
// there (absent.go).
package bootstrap
