// Package zonelimit keeps the nodes of a zone agreed on the zone's rate limit. It only sets the rate of
// a pace.Budget: package exchange/swarm shares that rate among the nodes.
//
// The rate is the node's setting, unless a command has changed it. The node that gets the command
// gives the change a version above all that it knows. The nodes of the zone send each other their
// newest change (ask.Spread), and each keeps it in a file. So a change also reaches nodes that restart
// or join later, as long as one node has it. It does not follow a node into another zone.
//
// # Protocol between nodes: /meshd/zonelimit/V
//
// Each side of a stream sends one line of JSON, which the file has too:
//
//	{"zone": NAME, "version": NANOSECONDS, "rate": BYTES A SECOND}
//
// Without "rate" the change returns the zone to the settings. Version 0 is no change.
//
// # Trust
//
// Every member may change the limit of its zone, as it may start preheats. The admin API wants the
// node's token for that.
package zonelimit
