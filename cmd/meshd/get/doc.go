// Package get is what `meshd get` does. It downloads files and images through the node on this
// host, or without a node if none answers. A target appears under its name only when it is
// complete.
//
// # Files
//
// A [Source] returns a version of a file from an offset on. There are three: the node's admin API,
// its gateway, and the file's own server. A [Job] writes the bytes to NAME.meshd-part beside the
// target; NAME.meshd-part.json has their version. After an interruption it continues if the
// version is still the same, and otherwise starts again. It never mixes bytes of two versions. At
// the end it checks length and digest and renames the file.
//
// A download reads, writes and hashes in parallel (copy.go). If the node hangs, a watchdog ends the
// request (watchdog.go), and the next source takes over as it does if the node dies. If no other
// source can continue, the download waits for the node.
//
// # Models
//
// A [Model] runs a Job for each file that its directory lacks.
//
//	modelfiles.go   downloads eight small files at a time, and then the large ones one by one
//	sumprogress.go  shows the small files as one download
//	modelsource.go  sends each request to the node, or else to the node's hub
//	stage.go        keeps new files out of sight until all are complete
//	folder.go       records which files came from the hub, and finds those of other revisions
//	room.go         checks that the new files fit on the disk
//	install.go      moves the files from the stage to the directory
//
// # Images
//
// An [Image] is pulled through the node's mirror, or from the registry if no mirror answers. It is
// written to an OCI layout or an archive of one. layers.go keeps the cost of a layer independent of
// the number of layers.
//
// # Errors
//
// The exit codes in [Error] are those that docs/files.md lists.
//
// # Concurrency
//
// A Job or Model is for one goroutine. Jobs and Models with the same target take turns, even
// across processes, because they lock the target's part or stage (lock.go).
package get
