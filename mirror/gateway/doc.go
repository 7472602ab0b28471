// Package gateway serves plain files over HTTP to programs on this host: any URL that the node may
// read, fetched through the mesh.
//
// # What it owns
//
// The gateway owns the HTTP surface: which request means which file, conditions, ranges, and error
// answers. The files come from [Files], which package mirror/files implements.
//
//	GET, HEAD /mesh/<url>    <url> as it is, with its query: /mesh/https://files.example/a.tar?x=1
//
// Request headers go to the file's origin, and a file fetched with such headers is not shared with
// other clients (package mirror/origin/file). Exceptions are the headers of the connection, ranges and
// conditions, which the gateway handles itself, and those that clients send unasked (User-Agent,
// Accept and such), unless the origin's Vary names them. Three headers are for the node:
//
//	Meshd-Digest: sha256:HEX     the digest of the file, which nodes then check; a response
//	                             has this header if the origin names a digest
//	Meshd-Filter: NAME,NAME      query parameters that do not change which file the URL means
//	Meshd-Waiting: 1             report progress once a second while no byte comes,
//	                             in this header of a 102 response ([Waiting])
//
// [Handler.Serve] answers for a file that is named in another way (by the admin API), and
// [Handler.ServeFile] for one that the caller has found (package mirror/hub).
//
// # Answers
//
// The client gets the origin's bytes with the origin's headers about them, such as Content-Encoding.
//
// A file version that can be shared has a strong ETag, the same on every node of the mesh.
// If-None-Match, If-Match, If-Range and Range work with it; several ranges are answered with the
// whole file. The status line goes out with the first byte, or after Config.HeaderTimeout, so that until
// then every failure has a fitting status, and a code for programs in the header Meshd-Error ([Error]). A later failure
// aborts the connection: an answer never ends cleanly short of its file.
//
// # Who may ask
//
// Every program that reaches the port may ask. It is the mirror's port, on loopback. But a web
// page in a browser on this host may not: the Host header has to be an IP address or localhost,
// and cross-site requests are refused.
//
// # Files in reading order
//
//	files.go        what the gateway needs: Files
//	handler.go      requests and answers; mirror/send writes the file to the client
//	waiting.go      progress reports
//
// # Concurrency
//
// A [Handler] is safe for concurrent use. Each file and each server has a share of the requests
// that it answers at once (Config.MaxRequests). It refuses more with Retry-After.
package gateway
