// Package origin is the client for registries, the source of truth of every blob.
//
// It finds a registry's address by its name (Config.Registries, else https://NAME) and handles
// trust, authentication, redirects, byte ranges, retries and time-outs. Its one error type keeps
// what the registry answered. Besides reading it passes pushes on (Push). It stores nothing and
// does not verify blobs: callers check their digests.
//
// # The path of a request
//
//	Client.Blob, HeadBlob, Do     check the reference and build a query
//	  send                        sources.go: mirrors (mirror.go), then the registry's addresses (failover.go)
//	    sendWithRetries           retry.go: repeat after a lost connection or a 5xx
//	      attemptWithinLimits     limits.go: while a 429 holds, return it again; if the registry takes
//	                              only a few blobs at a time, wait for a place (downloads.go)
//	        attempt               attempt.go: wait for the first byte; the request may go on (calls.go)
//	          followRedirects     redirect.go: check redirects, drop credentials at other hosts
//	            sendToLink        links.go: a range goes straight to where the last one was redirected
//	            sendToHop         authorize.go: if a token is needed, get it (token.go) and repeat
//	              roundTrip       ownlogin.go: pause the operator's credentials while they are
//	                              refused here (lockout.go, passwordtest.go) or on other nodes
//	                              (loginturn.go)
//	                sendOnce      attempt.go: one HTTP request, perhaps through a proxy (way.go)
//
// Client.Parts (parts.go) asks for several ranges at once, and takes the same path.
// Client.Push calls sendToHop directly. Tokens come from fetchToken (tokenserver.go), which begins
// at sendWithRetries. Client.Direct returns a plain transport for callers that pass requests
// through unchanged. Client.ReportPull (harbor.go) begins at attempt. Client.CheckLogin
// (checklogin.go) tests credentials within the same limits as the operator's.
//
// # Lifecycle and concurrency
//
// New checks the configuration and reads the certificate files; it makes no connection. A Client
// is safe for concurrent use. Each Body and each response has one reader and must be closed, which
// any goroutine may do. Requests end with their context. Requests that need the same token share
// one fetch, which goes on when they end. Close cancels requests without an answer, waits for their
// goroutines and closes idle connections.
//
// # Slow registries
//
// A registry may need minutes for the first byte, for example if it has to get an image from
// another registry first. So a request waits as long as its caller does, provided that the
// registry responds at /v2/. A GET of a blob goes on for a minute after its caller has left, and
// the next GET for the same thing gets its response. [Calls] is the table of such requests.
// Packages that share one request among several clients have a table of their own.
//
// # Authentication
//
// A request carries the client's own Authorization header or none. The package never sends the
// operator's credentials by itself; Client.Authorization only reads them for the caller. If the
// registry asks for a bearer token, an anonymous request gets an anonymous one, and basic
// credentials are exchanged for one. The registry itself gets basic credentials only if it refuses
// the request without them, and names no token server or accepts basic credentials where that
// server is of no use. A client's own bearer token is passed on unchanged. Tokens are kept in
// memory, by a keyed hash of the credentials, until shortly before they expire; refusals are kept
// for seconds. A 401 to a cached token ends only that token, and the request is repeated with a new
// one. The error of a refused request has the registry's own challenge (Error.Challenge), to be
// passed on to the client.
//
// While the token server is down, a request tries the last token even if that has expired, unless
// a refusal has followed it (sparetoken.go).
//
// A caller that caches permissions sends a [Decision] with its request. The Decision limits the
// age of the token, and reports when the token was requested. Refusals of other requests go to
// [Client.WatchRefusals] (decision.go).
//
// oci.Response.Verdict says what a response means. Harbor may respond with 401 or 404 during an
// outage, and GitLab's token server with 403 to an address that it has banned. The Error for such a
// response has no status. If Harbor refuses credentials, one more request checks that it has its
// database (harbordatabase.go).
//
// # The host's settings
//
// Each request looks up how the host's runtimes connect to its registry (hostaccess.go). Their
// certificates apply unless Config.Registries names others. If the runtimes count a registry as
// insecure and it is not configured, a probe finds the safest protocol that works (insecure.go). A
// request for a runtime uses that protocol only if the runtime itself would. These settings allow
// no other kinds of addresses, and do not make a registry Listed.
//
// # Sources
//
// A registry may have mirrors and several addresses. A registry without such settings uses the
// mirrors of the host's runtimes (hostmirrors.go). A runtime's mirrors resolve tags and list
// referrers only for that runtime (Request.Runtime).
//
// A request that can be repeated goes to the mirrors first, without credentials, and then to the
// registry. The next source is asked when the one before has failed, or has used up its head start. The
// earlier request goes on, because a cache may have to fetch the content first. The first response
// that delivers wins, and if none does, the error is the registry's.
//
// For content with a digest, the head start is 2 s. Sources may disagree about a tag or a list. So
// for those, a mirror keeps its place in the order and has a head start of 24 s, unless it is
// down.
//
// A mirror also fails if its response does not fit the request, or if its manifest has the wrong
// digest (mirrorcheck.go). Each body comes from one source. If a mirror stalls or becomes very
// slow in the middle of a body while another source has the content, Read fails, and the caller
// asks again. A mirror that was too slow or broke off is asked for content after the registry for
// half a minute. If a mirror ignores a range and the caller needs no more of the blob, the
// registry is asked for the range (sparse.go).
//
// The registry's own addresses are tried in turn. A refusal by one of them is final. An address
// that did not respond, or responded with 5xx, is tried last for half a minute. [WhenUnreached]
// tells a caller early that the last address is silent and no mirror may deliver. If the name
// server is slow, a dial uses the IP address of the previous connection. If one IP address is
// slow, the others are tried too (addressbook.go). [Client.BlockedFor] and [Client.NeedsProxy]
// report a registry to which this node has never had a connection (blocked.go).
//
// # Through a seed
//
// If a direct connection with verified TLS fails or takes long, the client also tries the seeds of
// Config.Tunnel, and remembers which way worked (tunnel.go). On a seed, an Exit decides where such
// connections may lead (exit.go).
//
// # What it refuses
//
//   - Malformed registry names, repositories, digests and paths, before it sends anything.
//   - Redirects and token realms that lead from https to http, unless the registry is configured
//     with an http:// address or as insecure. Exceptions are blobs, which callers verify, and
//     requests for anonymous tokens.
//   - Credentials for any host but the registry and the token server that it names: a redirect to
//     another host drops them.
//   - Addresses in the wrong network. A registry that is not configured is never reached on a
//     loopback or link-local address. A configured one may be on loopback, and on a link-local
//     address if its URL contains that address. Another host that a registry refers to may have a
//     public address; a private one only if the registry is configured or private itself; a
//     loopback or link-local one only if the registry is configured and has such an address
//     itself. Cloud metadata services count as link-local. The check is made on the address that
//     is dialled, after name resolution, and requests under different rules never share a
//     connection. Package route has the rules for requests through a proxy, which resolves names
//     itself.
//   - Contradictory answers: another range than the requested one, lengths that do not match.
//   - Requests to a registry that has answered 429 twice in a row. For as long as the registry asked
//     for (at most 5 min), the same kind of request for the same repository and with the same
//     credentials fails with that 429, and the remaining time as Retry-After.
//   - Unlimited waits for a connection, a header, the next byte, or a Retry-After.
//
// Errors and log lines never contain a query, user information, a token or a credential.
//
// # HTTP/1.1
//
// The package speaks HTTP/1.1 only. Blobs are few and long streams: over HTTP/2 those from one
// host share a connection, and thus one congestion window, in which a lost segment stalls them
// all, and one flow-control loop. Four at once over TLS on loopback (BenchmarkBlobProtocol, two
// cores, shared): 300 to 490 MB/s over HTTP/1.1, 60 to 120 over HTTP/2.
//
// # Specifications
//
// OCI distribution-spec 1.1, RFC 9110 (ranges, authentication challenges, redirects), and the
// Docker registry token authentication protocol. Known deviations that it handles: docker-registry
// 2.8 answers 416 with the blob's Content-Length and a short body; some origins lack HEAD, Range
// or Content-Length, or compress what they send; some token servers send access_token instead of
// token.
package origin
