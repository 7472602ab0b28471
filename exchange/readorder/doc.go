// Package readorder decides which of a registry's responses for one image are read now.
//
// A node reads an image on several connections, because many registries limit the speed of each.
// But if the link is the bottleneck, the connections only take bandwidth from each other. The
// lowest layer is then complete last, and every host has to hash pieces from the middle of a blob
// twice. So the later responses stay in their sockets, as long as that does not lower the total
// rate. TCP then gives the link to the first response. The registry gets the same requests either
// way, and every response moves at least once in swarm.MaxLayerWait.
//
//	queue.go   the responses of each image, in order, and how they wait
//	width.go   how many of them are read at a time
//	socket.go  what has arrived in the socket of a response
package readorder
