// Package readorder decides which of a registry's responses for one image are read now.
//
// A node reads an image on several connections, because many registries limit the speed of each. But
// if the link is the limit, they only take it from each other: the lowest layer is complete last, and
// pieces from the middle of a blob have to be hashed twice by every host. So the later responses stay
// in their sockets, for as long as no fewer bytes arrive than with all of them. TCP then gives the link
// to the first. The registry gets the same requests either way, and every response moves at least
// once in swarm.MaxLayerWait.
//
//	queue.go   the responses of each image, in order, and how they wait
//	width.go   how many of them are read at a time
//	socket.go  what has arrived in the socket of a response
package readorder
