// Package hub serves models and datasets of a hub such as huggingface.co to its clients. They use
// this node as the hub's address (HF_ENDPOINT=http://127.0.0.1:16) and get the files from the
// mesh.
//
// # What is answered here
//
//	GET, HEAD /ID/resolve/REVISION/FILE            a file, whole or in ranges
//	GET /api/models/ID[/revision/REVISION]         what a revision is
//	GET /api/models/ID/tree/REVISION[/DIRECTORY]   its files
//	POST /api/models/ID/paths-info/REVISION        some of its files
//	GET /api/models/ID/refs                        branches and tags
//
// The same for datasets and spaces, and the same below /hf. All else goes to the hub as it is.
//
// # The path of a request
//
//	Match             address.go   tells requests for the hub from others on the port
//	ServeHTTP         hub.go       chooses by the path (parsePath, path.go)
//	postpone          drain.go     while the node stops: makes a client wait with its next file
//	serveFile         file.go      sends a file
//	  find                         what is known about it, or else the hub's answer about this one file
//	    askVisibility access.go    after an open file: are all files of the repository public?
//	  Files.HubFile                the file in the mesh; package mirror/files implements it
//	  explain                      if the mesh does not deliver it: what the hub says
//	serveQuestion     question.go  answers all other questions above
//	  known                        from what the hub has said (listing.go)
//	  fetch                        by asking the hub
//	    learn         learn.go     remembers the answer (memory.go)
//	forward           forward.go   passes any other request to the hub
//
// ask.go has the requests to the hub and its refusals, load.go reads the list of all files for preheats,
// pins and `meshd get`.
//
// # As for images
//
// The resolver treats a revision as a tag, and the list of its files as a manifest (manifest.go,
// lists.go). This package reports each response of the hub to package names, which decides which
// commit a client gets, also during an outage.
//
// Clients are not answered from manifests, because they want a file before anybody knows all the
// others. The hub's answer about a revision may take long, and names only some files of a large
// repository, or none. So the hub is asked about the wanted file alone. This node knows by itself
// that a file is missing only when it has all pages of the hub's list of files.
//
// The hub is asked each time which commit a branch is at. A request for a file of a branch is
// redirected to the same file at that commit, so that a client gets one version although the branch
// moves.
//
// # Access
//
// What the hub says about one file holds only for that file. For example, it gives the card of a
// gated model to everybody, and the weights only to some. So a client gets a file from here only
// if the hub has lately given this file to everybody or to the client's credentials. Credentials
// go to the hub only.
//
// Only the hub's answer about a repository shows that all its files are public. After that answer,
// lists and files come from memory without a question of their own. Without it, a list is saved or
// given to other nodes only if it is pinned or vouched for. A list proves nothing about files,
// because the hub lists those of a gated repository for everybody.
//
// In an outage, a client gets lists if the hub has given it a list before. It gets all files of a
// private repository that is not gated if the hub has given it one of them.
//
// A refusal goes to the client as it is. Only the status may differ, because the versions of the
// Python client retry after different statuses (python.go).
//
// # The hub's own transfer
//
// The hub offers its files in pieces from servers of its own (Xet), and clients that see this
// offer bypass every mirror. So this package leaves the offer out of the lists and files that it
// answers itself. The exception is the HEAD of a file so large that the Python client takes it in
// no other way (maxPlain). All other answers keep the offer, because uploads need it, and so does
// everything that the mesh does not serve.
//
// # Concurrency
//
// A [Hub] is safe for concurrent use. Questions to the hub run in goroutines of their own, because several
// clients share them. They end with the resolver. Each repository has a share of the requests that are
// answered at once.
package hub
