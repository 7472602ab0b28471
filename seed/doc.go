// Package seed has no code. The packages below it put content where it will be needed.
//
// Any node fetches before anybody pulls:
//
//   - preheat runs jobs that have nodes fetch an image or a model.
//   - harbor serves the preheat address: Harbor's drivers, and notifications of pushes.
//   - notify creates the jobs for such notifications.
//   - keep has hosts keep images ready, also hosts that join later.
//   - unpack brings images from the cache into the host's container runtime.
//
// Seeds also work for other nodes:
//
//   - copies has a seed copy from the hosts of its zone what it has not read itself.
//   - tunnel carries the connections of hosts without egress to registries.
//   - storage keeps the blobs of a seed in a bucket, in addition to its disk.
//
// Package exchange/swarm decides which node reads a blob from its origin, and mirror/origin reads it.
package seed
