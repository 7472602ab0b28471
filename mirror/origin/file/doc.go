// Package file reads plain files from HTTP servers, one version at a time.
//
//   - [Parse] normalizes a URL, so that requests for the same file can be recognized.
//   - [Version] is what tells one version of a file from the next: its validators and length.
//     [Request.Identity] turns request and version into the name of the file in the mesh.
//   - [Audience] says whether other callers may get a response, by Cache-Control and Vary.
//   - [Hosts] says which hosts may be contacted, redirects included.
//   - [Client.Probe] gets the version, and [Client.Read] reads a range of exactly that version.
//
// # One version or an error
//
// A version is strong if its parts can be read separately, resumed and shared. It needs a strong
// ETag, or a length and a Last-Modified at least a second before the answer's Date (RFC 9110,
// 8.8.2.2: two versions within one second have the same date). The validators of each answer are
// compared with those of the version. If they differ, the error is [ErrChanged]. There are no
// preconditions (If-Match), because some servers refuse their own ETags. A version that is not
// strong can only be read whole, in one answer.
//
// A version also has the SHA-256 that the server names in a header (digest.go). A Client does not
// check the bytes against it.
//
// If a server shows several versions in turn (steady.go), its validators prove nothing. Its file
// then counts as not strong for a while.
//
// # Redirects
//
// A large file is read in many parts. If its server redirects the first one to another host, the
// next ones go there directly, until that host refuses one because a signature has expired.
//
// # Secrets
//
// The headers of a request are sent only to the scheme, host and port of its URL, not to other
// hosts after a redirect. Errors contain the host and path of a URL, never its query, userinfo or
// fragment. The [Request.Identity] of a request with headers contains a slow hash of them
// ([Hasher]): only those who can send the headers can name the file.
//
// # Lifecycle and concurrency
//
// A [Client] starts no goroutine and is safe for concurrent use. One goroutine may read a [Body],
// and any other may close it.
//
// # What it refuses
//
// Schemes other than http and https, hosts that are not allowed, more than 50 redirects, and
// answers with several ranges. A file that a server with TLS redirects to http counts as not strong.
//
// # Encodings
//
// A Client asks for no compression, and never decompresses: the content of a file is the bytes that
// the server sends. If they are compressed all the same, [Info].Header says so.
package file
