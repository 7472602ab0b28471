// Package grants stores what registries have allowed and refused to credentials, so that it
// outlasts a restart and can be shared with trusted nodes. Package names decides what follows from
// it. Here, names are only hashes.
//
// # Credentials
//
// A [Store] has an account for each set of credentials at each registry. Requests find it by a fast
// hash, which never leaves this process. Other nodes know it by a slow hash, Argon2id. The file
// knows it by an HMAC of the slow hash, under the node's key.
//
// The slow hash is computed once in each run, in the background. A client waits for it only after
// a refusal or in an outage. Until then, the client's account from the file is unclaimed.
//
// # No older grant returns
//
//   - [Store.Sync] returns when the refusals are on disk, unless the disk hangs. Permissions follow
//     within a second.
//   - The file's header says where the last refusal ends. A file that is damaged or cut off before
//     that point counts as empty. So does a file that cannot be opened for writing.
//   - If a write fails, the file is emptied. It is written anew when the disk allows that.
//   - If refused credentials cannot be hashed in time, the unclaimed accounts of the same user
//     leave the file until that hash is known, or a client claims them.
//   - [Store.Close] drops the slow hashes that are still queued after half a second. Their new
//     permissions are lost. If one has a refusal, the unclaimed accounts of the same user lose
//     their permissions.
//   - After any of these losses, other nodes cannot bring the older permissions back.
//   - A full store drops a refusal only together with its whole account.
//
// # Files in reading order
//
//	entry.go    Entry, and how two are merged
//	store.go    Store and its accounts
//	hash.go     the slow hash, and its budgets
//	trim.go     what a full store drops
//	save.go     when the file is written
//	journal.go  the file's format; file.go puts it on a disk
//	clock.go    the dates in the file, if the host's clock is wrong
//	share.go    what other nodes get, and what this node takes from them
package grants
