// Package files distributes plain files through the mesh. It connects the gateway, which gets
// requests for URLs (mirror/gateway), the HTTP client (mirror/origin/file), and the exchange, which
// knows only names and pieces.
//
// # The path of a request
//
//	Files.Stat            files.go        parses the URL and asks the origin for the version
//	                                      (Probe); version.go gives it a name in the mesh
//	  chooseRead          choose.go       without a digest, mirror/files/reads says which read serves it
//	fileVersion.Open      open.go         has mirror/content read it, from the mesh or its server;
//	                                      retain keeps its source for the mesh
//	Files.Blob            origin.go       the exchange reads from the origin, here or on a seed
//	  findSource          source.go       a seed asks the first node for the URL (askLocation),
//	                                      and checks the answer (checkLocation)
//	Files.Seal            seal.go         checks a complete file, and notes its content for reads
//
//	source.read           source.go       reads from the server; early.go keeps the answer to a signed URL,
//	                                      and git.go checks small files of the hub
//
//	Files.HubFile         hub.go          takes the place of Stat for a file of the hub, of which the
//	                                      hub has told commit, size and digest (mirror/hub)
//
// peer.go has the protocol between nodes, errors.go what clients see of errors.
//
// # Names
//
// A version of a file is named by its URL, validators and length (file.Identity, store.File). If
// the client or the server's headers give a sha256 digest, the name consists of the URL and that
// digest (registryOf, store.Scoped), so that a digest alone gives nobody a file. Files are streamed from the origin and not
// shared if they are empty, and if the store has no room. Nor is a file without a digest shared if
// it has no strong validator, or if its server means it for one caller (file.Audience).
//
// Each request asks the origin for the version first, with the client's own headers. The answer
// authorizes that request, and the client gets exactly that version, whole, or an error. If a
// request has headers, they become part of the name, as a slow hash that is salted with the mesh
// key. Such a private file is read from the origin only by nodes whose clients sent these
// headers, and is given to no client without them. Headers that clients send unasked, such as
// Accept-Language, count only if the server's Vary names them (probe.go).
//
// # Signed URLs
//
// A signed URL may expire during a download. So if a client wants the whole file, the node
// requests it once, before anything else, and that response may then take as long as it needs.
// Each node keeps its own response open and unread, until one of the nodes has read the file for
// all.
//
// If a client wants a range, a first request checks the URL, usually for one byte. The mesh fetches
// only the pieces of that range. The range is passed through if the URL is about to expire, or if nobody
// has the pieces and the mesh cannot read them in time or has no room (mirror/content).
//
// # Who reads the origin
//
// Nodes that want the same file share the reading, as they do for layers. If a node lists the
// file's host (Config.Allow) and the file is not private, it lets seeds read too. Peers learn the
// file's name and, as its origin, the node that knows its URL (originRef). A seed asks that node
// for the URL and the version on a stream:
//
//	/meshd/file/V     one JSON object each way, of at most maxMessage bytes
//	{"where": NAME}                → {"url": URL, "etag": …, "modified": …, "size": …}   or {}
//
// # Protection against request forgery
//
// A peer that could make a node request any URL could reach what only that node can reach (SSRF).
// So a node tells a URL only if it lists the host itself. It requests a URL from a peer only if
// it lists the host, and those of all redirects, and if URL and version give exactly the name
// that was asked for. All that a peer can achieve is that a listed file is read. Addresses of
// this machine, link-local addresses and metadata services are refused for all requests, unless
// the address itself is listed; a listed host name that resolves to one is not enough. Headers
// are never sent to peers.
//
// # Files without a digest
//
// Without a digest, a node has to trust the members that read the file from its origin; they sign
// each piece. The origin may also send a bad response. So each read of such a file has a name of
// its own, and serves later downloads only once another read has agreed (mirror/files/reads).
//
// # Lifecycle and concurrency
//
// Join starts to answer streams. Close stops that and waits for running answers. All methods may
// be called from any goroutine.
package files
