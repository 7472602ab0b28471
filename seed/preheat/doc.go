// Package preheat makes nodes fetch an image before anybody pulls it.
//
// A job consists of an image, the wanted platforms, and a scope: the nodes that are to fetch it.
// The node that creates a job owns it. The owner reads the image's manifests (resolve.go), has
// every node in the scope fetch the blobs (run.go, supply.go), collects their progress (blobstates.go), and
// stores the result on disk (jobfile.go). The job's ID identifies the owner, so that any node can ask
// it for the job (owner.go). In a large mesh a node knows few nodes of other zones, and finds the
// rest by Config.Census (scope.go).
//
// Package exchange transfers the blobs as for a pull: the registry sends each once, and each zone
// gets each once. A node evicts no blob of an image while it fetches the others, so it succeeds only
// if it has all of them at once.
//
// # What belongs to an image
//
// resolve.go lists all that clients fetch for an image, and attestations.go adds what only Docker
// fetches. Jobs, pins, kept images and meshd doctor --outage use that list. A seed that copies an
// image from hosts needs only the second part (FetchAttestation).
//
// # Unpacked and kept images
//
// Jobs and package keep (here.go) bring an image to a host in the same way: with fetchHere in
// fetch.go, and with unpack.go if the runtime should have it. When a job starts, its owner asks
// the registry for the digest of the name. A node succeeds only if its runtime then has that
// digest under that name. Each node takes the image for its own platform, and is skipped if there
// is none.
//
// In a job with Request.Wish, each node also confirms that it can keep the image without the job's
// owner (confirm.go). remedy.go says what to do if it cannot.
//
// # Lifecycle
//
//	m, err := preheat.New(cfg, host, origin, blobs)   // reads the jobs of an earlier run
//	go m.Run(ctx)                                     // works until ctx ends
//	job, err := m.Create(preheat.Request{Image: i})   // on disk when it returns
//	job, err = m.Get(ctx, job.ID)
//
// A job goes from queued to running to succeeded, failed or cancelled. If its owner stops before
// that, the job continues with the next run of the owner. Blobs that the nodes already have are
// not fetched again. If the owner crashes three times in a row while a job runs, the job fails
// (package seed/internal/crashes).
//
// # Protocol between nodes: /meshd/preheat/V
//
// Nodes exchange lines of JSON on a stream of the libp2p host, so only members can take part. The
// node that opens the stream sends one message of at most 48 MiB, with one of two fields. "fetch"
// is an order to fetch blobs: registry, repository, digests, sizes, the manifests if the image is
// public, and its tag and digest. The answers are reports on single blobs, at most four times a
// second, an empty object at least every 5 s, and at the end "done". "job" gets or cancels a job
// by its ID. The answer is the job.
//
// # Trust
//
// Nodes never send each other URLs, paths or credentials. A node fetches for others only from
// registries that its own operator has configured, and with that configuration. A public image is
// read from the registry without credentials by every node. A private image is read by the owner
// with the credentials of the request or of its operator, and by other nodes with those of their
// own operators. Nodes without working credentials get it from the owner through the mesh. A private image
// is not marked as public on any node, so that clients get it only if the registry
// allows that (package mirror). Whoever has the mesh key can therefore make a node fetch any blob
// that the node's own credentials give access to, if they know its digest. So a job tells the digests
// of a private image only to trusted nodes, and to the hosts of the scopes all and zone=NAME (private.go).
//
// A private model (model.go) is read from its hub by the owner only, because the others do not know the
// paths of its files.
//
// The credentials of a request stay in the owner's memory until the job ends. They are not logged,
// stored or sent to other nodes. If they expire, the operator's take their place.
//
// # Limits
//
// A job has at most 65,536 blobs and 24 MiB of manifests, and at most 256 nodes work for it at
// once. At most 768 nodes work for all jobs of a node together (peerlimit.go). A node remembers
// 1000 jobs that have ended. Shared resources also have a limit for each registry and each image,
// so that one that hangs leaves room for the others:
//
//	                              in all   registry   image
//	own jobs that wait                         1024
//	own jobs that run                 16          4       2
//	orders of other nodes            128         64      32
//	blobs being fetched               64         16       4
//	the same, of up to 1 MiB         128         32       8
//
// Blobs are fetched at a lower priority than for the node's own clients. A job does not count as
// running while it only waits for other nodes that make no progress (queue.go). A node reads at
// most 64 requests of other nodes at once, and 32 of any one node. It has at most 32 open queries
// to each owner of jobs.
//
// Registries that are not configured, schema 1 manifests, and platforms that an index lacks are
// refused. A job leaves out foreign layers, blobs that only the manifest contains, and images of an
// index that the registry lacks, and names them (LeftOut).
package preheat
