// Package seed has no code. The packages below it get content from its origin, a registry or a file
// server, and put it where it will be needed. Most of them run on every node, not only on seeds.
//
// Reading from origins:
//
//   - origin is the registry client, and origin/origintest a registry for tests.
//   - file reads plain files from HTTP servers.
//   - route decides which of their requests go through a proxy, and checks the addresses of those.
//
// Fetching before anybody pulls:
//
//   - preheat runs jobs that have nodes fetch an image or a model.
//   - harbor serves the preheat address: Harbor's drivers, and notifications of pushes.
//   - notify creates the jobs for such notifications.
//   - keep has hosts keep images ready, also hosts that join later.
//   - platform chooses the images that an index has for a platform.
//   - unpack brings images from the cache into the host's container runtime.
//
// What seeds do for other nodes:
//
//   - copies has a seed copy from the hosts of its zone what it has not read itself.
//   - tunnel carries the connections of hosts without egress to registries.
//   - storage keeps the blobs of a seed in a bucket, in addition to its disk.
//
// Which node reads a blob from its origin is decided in exchange/swarm.
package seed
