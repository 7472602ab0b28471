// Package meshsize says at which sizes a mesh counts as small or large, and how many peers a node
// deals with in a large one.
//
// A node behaves differently as its mesh grows: it stops greeting all members, then it stops
// connecting to all, and at last it connects to most of them only for requests. Default has the sizes
// that ship. With Lowered, a mesh of 40 nodes takes the code paths of one with about 700. That finds
// faults cheaply, but its times and counts of connections say nothing about a real mesh.
//
// The sizes come from the field Sizes of the node's Config, and all nodes of a mesh must have the
// same. The package has only values, so the pure policy in exchange/swarm may import it.
package meshsize
