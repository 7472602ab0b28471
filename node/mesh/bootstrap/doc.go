// Package bootstrap finds the way into the mesh, and back into it after a split.
//
// It connects to the addresses that the operator gave by --bootstrap (spec.go, targets.go,
// bootstrap.go). It looks them up again every few seconds, so it finds a node that has replaced
// another one (answers.go). If there are many addresses, it looks them up every two minutes. While
// the name server does not respond, it asks more than once a second (lookup.go), and uses the last
// responses, including those of an earlier run (lastnames.go).
//
// The nodes at these addresses are the ones that a node trusts by default: named.go chooses a few of
// them, and among.go tells whether a node is one. All callers share the look-ups of a name. If a
// name has more addresses than fit in a DNS response, several responses are merged (hostname.go).
// After the first look-up, one such response in two minutes keeps the list up to date. listing.go
// tells the doctor which hosts a name with many addresses leaves out.
//
// It also remembers the members that the node has been connected to, for a week and over restarts
// (saved.go, peersfile.go). It tries those that are lost, with growing pauses, and connects to
// whichever member answers at their addresses (rejoin.go). So the parts of a mesh find each other
// again, even if the hosts of --bootstrap are gone. The same memory tells which members should be
// there (absent.go). In a large mesh it is brought up to date less often (throttle.go).
package bootstrap
