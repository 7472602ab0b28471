// Package keep makes the hosts of a mesh keep images ready, both the current hosts and those that
// join later.
//
// # Wishes
//
// A Wish names an image, and the hosts that should have it. `meshd preheat IMAGE --keep` makes a
// wish, and `meshd preheat unkeep IMAGE` ends it. A node's configuration can have wishes for that
// node. There is no server for wishes. Each node has all of them in a file of its own, and nodes
// send each other their lists (spread.go): when they connect, when something has changed, and from
// time to time. So wishes survive as long as one node does.
//
// An image has one wish for each scope. Of two wishes for the same image and scope, the one with
// the higher version counts (set.go). An ended wish stays in the list, marked as ended, so that an
// old copy cannot bring it back. Once it is dropped from the list, the list's horizon prevents
// that.
//
// # How a node fulfils them
//
// A node works on the oldest wish first, so that all nodes fetch the same image at the same time
// (work.go). The next image of a registry begins when the one before is done or has taken ten
// seconds, up to four at once. Images of other registries do not wait for them. For each image:
//
//	Images.Digest      what does the name stand for now?
//	Images.Has         is that here already?
//	Keeper.Turn        wait until few other nodes of the zone fetch it (turn.go)
//	Images.FetchHere   fetch it, and have the runtime unpack it, as a preheat job does
//
// Each wish is checked again every few minutes, so a tag that moves is followed. The runtime is
// asked more often, so that an image that was removed comes back soon (hold.go). A failure appears
// in Reports, and the node tries again.
//
// Commands do not wait for Reports, because those may be older than the last push. `meshd preheat
// --keep --wait` waits for a job of package preheat. That job ends with Keeper.Confirm on each
// node, which waits for the node's own check of the wish (confirm.go). `meshd doctor` shows the
// checks that have failed (problems.go).
//
// A node that has crashed three times in a row while it worked on a wish gives the wish up
// (package seed/internal/crashes). It tries again when the wish is made again or, if the wish is from
// the configuration, after a clean restart.
//
// # Protocols between nodes
//
//	/meshd/keep/V         {"wishes": [WISH, …], "horizon": VERSION}  → the other node's
//	/meshd/keep/turn/V    the IDs of registry and image, 16 hex digits each → one byte: 1 if the
//	                      node may begin. It closes the stream when it has ended.
//
// Nodes that know none of them fulfil no wishes and pass none on. Nodes that know no horizon
// have one wish for each image, the newest.
//
// # Trust and limits
//
// Every member may make and end wishes, as it may start preheats. Wishes name images, no URLs and no
// credentials, and a node fulfils those of the registries that its own operator has configured, with
// its own credentials. Its runtime is asked only if the operator has allowed that. A wish for the seeds
// that has the digest of a private image goes only to trusted nodes (Wish.TrustedOnly).
//
// A mesh has at most 128 wishes, and remembers 256 that have ended. If there are more, all nodes drop
// the same ones, the oldest. If a mesh is split while one part ends more than 256 wishes, those
// that the other part makes meanwhile may be behind the horizon, and end when the parts meet.
//
// A Keeper may be used by any goroutine. Run returns when its goroutines have ended.
package keep
