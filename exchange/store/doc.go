// Package store keeps blobs on the local disk: complete ones, and partial ones that are still
// arriving piece by piece.
//
// # From the first piece to a durable blob
//
//	Store.Begin         reserves room and creates data file and journal, or reopens those of an
//	                    earlier Partial and hashes the pieces that the journal lists
//	Partial.FinishPiece writes a piece, then its journal record; pieces may come in any order.
//	                    Behind it the kernel starts writing to disk, and the hasher computes the
//	                    digest of the whole blob from its front. A Step spares it that work
//	Partial.Verify      waits for that digest and compares it; readers may have the last bytes now
//	Partial.Commit      syncs the data, reads it back and moves it to blobs/
//	Partial.Close       lets go of the files; without Commit the pieces stay, for Store.GetPiece and
//	                    the next Begin (partial_closed.go)
//	Store.Get           opens the complete blob until it is evicted or deleted
//
// Store.BeginSparse is Begin for a blob of which only some pieces are wanted. Such pieces stay
// marked until the caller has decided which of them to keep (partial_ranges.go).
//
// After Partial.Postpone nothing forces the blob to the disk, and Run syncs it later (unsynced.go).
//
// Store.Put does all of that at once for a small blob in memory, also while a Partial of it is open.
// If the size is known only after the last byte, the blob goes into a Spool before Begin.
//
// # Files
//
// A Store owns one directory. ALG is sha256 or sha512.
//
//	file                     content                                     synced
//	lock                     flock of the owner, and its pid             -
//	partial/ALG/HEX          partial blob: full length, with holes       by Commit, or later by Run
//	partial/ALG/HEX.journal  pieces written so far, with hash and proof; never
//	                         its mtime is the last use
//	blobs/ALG/HEX            complete blob, unless it is external        see above; never after Put
//	blobs/ALG/HEX.meta       sidecar: piece size, piece hashes, media    only when Put adds a media
//	                         type; its mtime is the last use, and its    type to a stored blob: by Run
//	                         mode marks public, copied, unsynced blobs   if that is public, else at once
//	states/HEX.ALG           of a large blob: the State before each      never
//	                         piece, for peers (states.go)
//	states/HEX.ALG           of a complete or partial blob: States       never
//	  .checkpoints           inside each piece, for peers
//	pins                     JSON: the blobs that must stay              before Pin or Unpin returns
//	index                    JSON: what the sidecars say, and when each  by Close, and after many
//	                         blob was scrubbed, for Open                 changes
//	uses                     the uses of blobs since the index was       never
//	                         written (uselog.go)
//	trash/                   files being deleted, and each open Spool;   never
//	                         Open empties it
//
// Commit syncs the directory blobs/ALG after the rename, Pin and Unpin sync the root directory,
// and Open syncs all directories after it has cleaned them up.
//
// A power loss can therefore destroy journal records, sidecars, postponed blobs and blobs stored by
// Put. The store trusts none of them before it has checked them, so the loss costs a download, but
// never yields wrong bytes.
//
// Open lists blobs/ and reads the sidecars only of blobs that are missing in the index (index.go), so
// that a start does not take longer with more blobs. Versions before the index ignore it.
//
// # What is verified, and when
//
//   - Begin hashes the pieces in a journal before Partial.Have reports them. After BeginSparse and
//     GetPiece, a piece is hashed before its first byte is read. A record whose data did not reach
//     the disk fails its hash. The journal ends at the first bad checksum.
//   - The hasher follows the writers, so Verify does not read the blob again. A Summer computes a
//     piece's hash and its Step, the part of the digest that the piece adds, in any order and on any
//     core (piecesum.go). The hasher joins the Steps. It reads a piece from the page cache only if
//     its Step is missing or does not begin where the piece before it ends (hasher.go).
//   - With checkpoints from a peer, a Summer hashes 16 parts of a piece side by side. It uses the
//     result only if each part ends where the next began (checkpoints.go).
//   - A hash proves what came, not what is stored. So every read of a Partial, also the hasher's, is
//     compared with checksums of the bytes that were written (checksums.go), and Commit reads the
//     whole file. DropDamaged makes the pieces that fail missing again.
//   - Every read of a complete blob is compared with the same checksums. They are kept in a bounded
//     amount of memory (sumcache.go). If they are not there, Blob.ReadAt computes them while it compares
//     the piece with its hash in the sidecar (checks.go). A file of the wrong size is dropped.
//   - A damaged blob is no longer served. Its good pieces stay as a partial blob, so that only the
//     others are fetched again.
//   - Run scrubs: it hashes every unused blob once in scrubEvery, slowly, and from the disk
//     instead of the page cache.
//   - A missing or damaged sidecar is computed again from the data, which must match the digest. A
//     File has no digest, so without its sidecar it is dropped.
//
// # Names
//
// Scoped makes the name of a blob from its registry and its digest. File makes the name of a file
// without a known digest from what identifies it. Both have the type of a digest. The name does not
// say who may read the blob: it counts as private until MarkPublic. Config.Migration renames the
// blobs of earlier formats (migrate.go).
//
// # Room
//
// Config.Capacity limits the bytes of all blobs. A partial blob counts in full from Begin or Reserve
// until Close, and else with its pieces; sidecars, journals and checkpoints (about 0.2 %) do not
// count. Where the file system can, Begin reserves the disk blocks of the whole blob, so that a
// disk that fills up later does not fail the pull. Close frees those that were not written.
//
// One order says what is evicted first: the last use of a blob, plus the lead of its class.
//
//	class       blobs                                     lead     limit for the class
//	wanted      pulled or preheated                       a week   none
//	copied      taken by a seed unasked (ExpectCopy)      none     half of the store
//	oversized   partials that can never be complete here  none     half, or what is unused
//
// A new blob evicts only blobs that come before it in this order. Open Blobs, open Partials, and
// blobs with a Pin or a Hold are never evicted. If evicting the others is not enough, the store
// evicts nothing and returns ErrNoSpace. The writes of clients come before all blobs (yield.go).
//
// space.go says how much room is needed, class.go and lru.go which blobs go first, and evict.go
// evicts them.
// Evicted blobs are gone at once. But the call that evicts deletes only as many files as it needs
// room for, and Run deletes the others.
//
// # Other places for complete blobs
//
// With Config.ExternalDir a Store serves blobs in place from the directory of another program
// (external.go, borrow.go). Backend (backend.go) is the interface of other storage for complete
// blobs, such as buckets.
//
// # Concurrency
//
// All methods of Store, Blob and Partial may be called from any goroutine. Different pieces of a
// Partial are written in parallel; Reset, Commit, Discard and Close wait for writes in progress.
// Each open Partial has goroutines to hash and to flush, which run while there is work
// and end at Close. OnEvict functions run in the goroutine whose call made the blob leave, with no
// lock held but that of the blob which a Begin or Put is writing.
//
// # Limits
//
// The store refuses digests other than sha256 and sha512 (ErrUnsupported), a second process on the
// same directory (ErrLocked), and a second open Partial of one blob (ErrInUse). It knows no peers,
// no swarm and no origin. Whether a piece hash is the right one is for the caller to know: the
// store keeps hashes and proofs and checks data against the hashes.
package store
