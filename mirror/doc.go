// Package mirror is what container clients talk to: the OCI distribution API as an [http.Handler].
// It answers pulls from the mesh and forwards pushes to the registry.
//
// # The packages below it
//
// Together they do all that happens between a client and a registry.
//
//	names     what a name means, and who may have it; names/tags asks trusted nodes, and
//	          names/grants saves what registries have told credentials
//	origin    the registry client; origin/file reads plain files, and origin/route chooses proxies
//	content   reads a blob from the mesh, or else from its origin
//	send      writes a blob, or ranges of it, to a client
//	proxy     serves clients that use the node as their HTTPS proxy
//	ollama    turns ollama's requests into those of the OCI API
//	hub       serves models
//	gateway   serves plain files by their URLs
//	files     names the files of hub and gateway in the mesh
//	outcome   notes how a request has ended, for the list of pulls and the metrics
//
// # The path of a request
//
//	ServeHTTP         mirror.go    answers errors (fail)
//	admit, parse      request.go   what is asked for (parsePath), of which registry (resolve),
//	                               with which credentials (openToken)
//	serve             mirror.go    bounds the requests of each repository, chooses pull or push
//	serveRepository credentials.go a pull: tries without the client's login first, then with it
//
//	serveManifest     manifest.go
//	  Manifest       mirror/names  what does the name mean, and may this client have it?
//	serveBlob         blob.go
//	  AllowBlob      mirror/names  may this client read the blob? The registry decides
//	  Read           mirror/names  with which credentials does the mesh get it?
//	    Open          blob.go
//	      awaitTurn   queue.go     waits while the node fetches dozens of other blobs
//	      allowed     prefetch.go  from the second layer on, the layers above are prefetched
//	      Open     mirror/content  finds it in the mesh, or else at the registry
//	    confirmBlob  mirror/names  has the registry confirmed that the repository has a private blob?
//	    Send          mirror/send  answers with the blob, or with ranges of it, while it arrives
//	serveList         list.go      tags and referrers, by package names
//
//	servePush         push.go      forwards a push to the registry
//
// # Files in reading order
//
//	registries.go   questions to registries, by the client in mirror/origin
//	mirror.go       Mirror, and the path of a request
//	request.go      parse and check a request; path.go and upstream.go have the grammar
//	credentials.go  when a client's login is used, and when it is asked for one
//	logins.go       which registry gets a login that was given for the mirror's name
//	loginowners.go  the file that says which registry has accepted each such login
//	loginhashes.go  the slow hashes in that file, and their budget
//	headerlogin.go  logins from a header in hosts.toml, and a pause for outdated ones
//	limitedbuild.go when a build gets a cached manifest under a rate limit, without a challenge
//	manifest.go     bring manifests to the client
//	blob.go         bring blobs to the client
//	queue.go        how long a client waits for its blob's turn
//	earlyheader.go  the header of a late blob, before containerd gives up
//	failover.go     sends containerd on to its next source if a blob does not begin
//	positions.go    where layers are in their images, so that the lowest is fetched first
//	prefetch.go     fetch the upper layers of an image before the client requests them, and the
//	                rules for that; layers.go takes them from a manifest, and lookahead.go says how
//	                many bytes the link has room for
//	bypass.go       notices that a snapshotter bypasses this node, for meshd doctor
//	list.go         tags and referrers
//	push.go         pushes and deletions
//	pushcheck.go    recognizes the HEAD by which a push checks what the registry has
//	login.go        the token endpoint; token.go encrypts the tokens
//	challenge.go    challenges, and how a refusal lets Docker report the registry's own error
//	hidden.go       a challenge in place of a 404 that may hide a private image
//	hangup.go       errors for a registry that only the client can reach
//	proxied.go      what mirror/proxy needs for the logins of its clients
//	ambiguous.go    names that may mean two repositories
//	errors.go       errors as clients get them
//	drain.go        finish running pulls before the node stops
//	config.go, conditional.go, server.go, stats.go, warning.go
//
// # Routes
//
//	GET, HEAD /v2/                                  200 with a token, else 401
//	GET, HEAD /v2/token, /v2/token/<registry>       a token, for every client
//	GET, HEAD /v2/<name>/manifests/<tag or digest>
//	GET, HEAD /v2/<name>/blobs/<digest>             one or several ranges
//	GET, HEAD /v2/<name>/tags/list
//	GET, HEAD /v2/<name>/referrers/<digest>
//	PUT, DELETE /v2/<name>/manifests/<tag or digest>
//	DELETE /v2/<name>/blobs/<digest>
//	POST /v2/<name>/blobs/uploads/
//	GET, HEAD, PATCH, PUT, DELETE /v2/<name>/blobs/uploads/<upload>
//
// The registry is the first of these that applies: the query parameter ns; the header
// X-Dragonfly-Registry; the first element of the name, if it is a configured registry, has a dot or
// a colon, or is localhost; the default registry. If a name repeats ns as its first element, the
// repository is the name as it stands, or the name without that element if the registry has no such
// repository or refuses it (containerd with override_path sends both). A push creates the repository
// with the whole name, unless only the other one exists.
//
// # Access
//
// A client gets only what the registry lets it read, and in an outage only what the registry has
// last given to the same credentials or to anonymous clients. Package mirror/names decides, by the
// rules in docs/dev/access.md.
//
// # Tags
//
// Each pull by tag asks the registry what the tag names, by a HEAD of its own: a response that
// another client already waits for may be older than a push. The manifest itself comes from disk or
// from the mesh, where one node reads it from the registry for all. Only a node without peers and
// without a copy of the tag's last manifest sends a GET at once. Within Config.TagTTL of a response,
// clients with a fresh grant for that manifest get it without a request. Within Config.TagShare,
// anonymous clients get the manifest that a trusted node names for a public tag.
//
// Another mirror of the host resolves tags only for the runtime that lists it. So its answers are
// kept apart from the registry's, in the table of tags and in questions to other nodes.
// Other clients get what the registry says.
//
// # Logging in
//
// Clients that ask /v2/ first send credentials only after a 401. They get a Bearer challenge that
// names the mirror's own token endpoint, which gives a token to every client. Clients without a login
// all get the same one. The token of a client with a user and password holds them, encrypted under
// Config.TokenKey. It is valid for a day, also after a restart, and for the registry that its scope
// names. The mirror asks the registry anonymously first, and with the credentials in the token only if
// that is refused. It never sends the token itself to anybody. A token that has expired, was changed or
// is another node's gets a 401 with a fresh challenge.
//
// One challenge is an exception, and names a token endpoint that refuses anonymous clients. It is
// sent to a dockerd that will go on to the registry (challenge.go).
//
// containerd begins without a login and sends it only after a 401. So a request without any
// Authorization is also challenged in place of a 429, and in place of an outage if the registry has
// granted something of the repository to a login before. containerd is also challenged in place of
// a 404 to an anonymous token, which some registries send for private images.
//
// A login header from a runtime's hosts.toml is also used only after an anonymous request has
// failed. Where the registry has refused the header, containerd is challenged in the same way in
// place of an outage or a 429, because the pull may have a secret of its own.
//
// Such a header may have a sealed login: a token of this mirror that does not expire. Setup asks
// for one if the runtime does not reach the node on loopback (clientsetup.SealedLogin).
//
// A login for the node's address belongs to one registry: the one that it names as USER@REGISTRY, or
// else the first that accepts it (logins.go). That also holds for a password in a request by path.
//
// Any other Authorization, such as a registry's own token, goes to the registry as it is. A
// registry's challenge is never passed on, for two reasons. A client that logged in at the
// registry's token server would bring another token with each pull, and each would be a new
// question to the registry. And careful clients (oras-go) refuse token servers on private
// addresses other than the one that they were sent to.
//
// # Pushes
//
// A push is streamed to the registry once, with the client's own credentials; nothing of it is
// stored. A login in a token of the mirror is sent at once; the rule for which registry may get it
// is the same as for pulls. A Location at the registry is rewritten to lead back here, wherever
// the registry keeps uploads: paths outside of the API travel encrypted in the upload's name,
// valid for an hour. A Location at another host is passed on as it is, and
// redirects are not followed. A mount from another registry is left out, so that the client sends
// the blob. The first pull of a tag after its push always asks the registry.
//
// The HEAD by which a client checks whether it has to push gets no remembered response
// (pushcheck.go).
//
// # Ranges
//
// For a range of a blob whose size is known, the mesh is asked for that part only and
// fetches what covers it first. The pieces of a part are verified one by one; only the whole blob
// is verified against its digest. The mesh is told all ranges of a request at once. It fetches them
// together, or passes them on from the registry if their pieces would cost far more (mirror/content).
//
// # Streaming
//
// The status line of a blob is written together with its first byte. If the mesh has not delivered
// that byte within Config.FirstByteTimeout and no longer expects it, the registry is asked. Until
// the first byte, every failure is an OCI error with a fitting status. If the mesh fails later,
// the registry sends the rest, unless the client has got wrong bytes. If that fails too, the
// connection is aborted ([http.ErrAbortHandler]), so only an HTTP server may call the handler.
// Package mirror/send writes to the client.
//
// # Lifecycle and concurrency
//
// [New] starts nothing. [Mirror.ServeHTTP] is safe for concurrent use. Questions to a registry run
// in goroutines of their own, because several clients share them. A question is cancelled when the
// last of its clients leaves. But if it has run for some seconds already, it goes on for a minute,
// for the next client (origin.Calls). To stop, call [Mirror.Drain] (new pulls get 503),
// [Mirror.Finish] (waits for the others), then the server's Shutdown, then [Mirror.Close] (cancels
// open questions and prefetches, and waits for them).
//
// # What it refuses
//
// The mirror refuses absolute request URIs, because it is no proxy. It also refuses names, digests
// and queries outside the grammar, endless bodies on a pull, and manifests above
// Config.ManifestMax. It sends a Basic challenge only to BuildKit on loopback (buildsByPath),
// because dockerd would respond with its password for Docker Hub.
//
// # Specification
//
// OCI distribution-spec 1.1, RFC 9110 sections 11 (challenges), 13 (conditional requests) and 14
// (ranges), and the Docker registry token authentication protocol (GET only). A 404 to referrers
// is passed on and not turned into an empty index: by the specification it makes clients look for
// the referrers tag, and an empty index would hide the signatures there.
package mirror
