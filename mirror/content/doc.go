// Package content reads layers, models and files for clients. It chooses between the mesh and the
// origin. Only if all its sources fail does mirror/hub forward a request to the hub. It decides nothing
// about access: the fetch.Request says what the client may have.
//
// Reader.Open makes a plan, which is a list of sources to try. Content.WriteRange reads from one of
// them, and goes on at the next if it fails, also in the middle of a range. That matters because
// many clients choose only once, at the manifest, whether they pull from meshd or from the registry.
// Slow peers and a slow origin are no failure: the mesh decides by itself when to read the origin,
// and does so once for all hosts.
//
// Whichever sources have sent a whole blob, its end goes out only if the digest matches. Bytes that a
// failed source had not checked are read again from the next one, and compared.
//
//	reader.go    Reader: gathers the facts about a read
//	plan.go      which sources are tried, in which order, and how much the mesh fetches; pure
//	content.go   Content: the loop over the sources
//	errors.go    which errors mean "next source"
//	output.go    what lies between a source and the client: checks, and bytes that come twice
//	watchdog.go  ends the wait for a source that has stalled
//	mesh.go      the exchange as a source
//	direct.go    any origin as a source: its response is passed on
//	keep.go      stores a whole blob that was passed on, once its digest has matched
//	registry.go  the requests for that to a registry; mirror/files has those to other servers
package content

import (
	logging "github.com/ipfs/go-log/v2"
)

var log = logging.Logger("meshd/mirror")
