// Package sockets opens the ports on which a node answers clients and operators, and bounds the
// connections to them. First races several attempts to connect. A Network replaces the kernel's
// network for a node on a virtual clock.
//
// A listening socket outlives the servers on it: when a node restarts itself within the same
// process, Lend hands the socket to the new server, and clients that connect in between wait in
// the kernel's queue.
package sockets
