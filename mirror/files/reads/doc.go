// Package reads decides from which read of its server a client gets a file without a digest.
//
// Nothing can check such a file but a second read. So each read of a version is a blob of its own,
// with a random ID in its name, and two rules say who gets it:
//
//   - While a read is under way, every download joins it. A rollout costs one copy.
//   - Later downloads get it only once another read has had the same content. Until then they start
//     a new read. Any number of later hosts costs one copy more.
//
// No read is ever corrected, and no node has to drop one. If nodes lose their records or cannot
// reach each other, they start a new read. That costs a copy, and never a wrong byte.
//
// A download that has begun stays with its read, and the ID is a part of its ETag. If that read
// cannot finish it, the download starts over.
//
//	read.go      IDs, names, and what the results of reads prove
//	table.go     Table: what this node knows and does, for each version; save.go keeps it on disk
//	download.go  Table.Choose: the read for one request
//	witness.go   one node chooses for all, so that downloads on many hosts agree on a read
//	peer.go      the protocol
//
// All methods may be called from any goroutine.
package reads

import logging "github.com/ipfs/go-log/v2"

var log = logging.Logger("meshd/files")
