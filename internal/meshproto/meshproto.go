// Package meshproto has the version of the protocol between nodes.
//
// The version is a part of the id of each libp2p protocol and gossip topic, where comments write V
// for it. So nodes with different versions never become members of one mesh, and share nothing.
// Package node/mesh/outdated lists the few protocols that are exempt.
package meshproto

// Version has to be raised with each change that a node of the last release would misunderstand.
const Version = "10"

// Name is what a node gives as its protocol version in libp2p's identify.
const Name = "meshd/" + Version
