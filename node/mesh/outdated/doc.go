// Package outdated deals with peers that speak another version of the protocol between nodes.
// During a rolling upgrade, those are the nodes that still run the last release.
//
// Such a peer never becomes a member, because the ids of the protocols differ (package meshproto).
// So the nodes of each version form a mesh of their own. A node still keeps its connections to the
// outdated peers that it meets, usually through --bootstrap or the saved members. In that way it
// can name them (peers.go), and it needs no list to forget when one comes back upgraded.
//
// Three protocols work across versions: a seed's tunnel, the list of revoked nodes, and the counter
// of failed logins.
//
// # Nodes of protocol 9 and before
//
// These nodes have no such guard. As long as one of them takes this node for a member, its pulls
// wait for this node. It may do so because it knew this node before the upgrade. So Guard tells it
// that this node has left (guard.go).
//
// But they use a tunnel only if its seed is a member. So a seed with a tunnel introduces itself,
// and then declines all that they ask of it (decline.go). It has no blob for them, fetches none,
// and lets each of them read the registry itself. Less would not do: in TestUpgradeNodeByNode their
// first pull waits 2 s for a seed that is silent, and each pull 30 s or more for one that resets the
// stream. Nor can such a seed always be upgraded last, because the chart and the playbook take
// seeds early.
package outdated
