// Package crowd stands in for the thousands of other members of a large mesh, so that real nodes can be
// tested and measured among them. Only tests import it.
//
// A light member is a libp2p host as meshd makes it (crowd.go). It stays connected to the seed, responds
// to hellos (hello.go), routes searches and keeps records for the DHT (dht.go), and runs the real policy
// as an arbiter (arbiter.go). It has no blobs and no connections to other light members. It opens
// gossipsub's streams, but neither publishes nor forwards messages.
//
// The wire formats are written down here a second time.
package crowd
