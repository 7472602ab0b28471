// Package exchange brings blobs into the store and serves them: it moves pieces from peers and the
// origin to local readers and to peers. It drives the policy core in exchange/swarm with a real
// network, clock and disk. The core decides which peer to ask for which piece, who reads the
// origin, and whom to serve first.
//
// Some rules are in this package, so no simulation runs them: whether a mirror is asked first
// (mirrors.go), whose credentials are used (origins.go, seeds.go, limitedseed.go), whether ranges are
// a download or a repeat (leftovers.go, rangelog.go), who gets room on the disk (prefetch.go,
// giveway.go), and when a client's blob has its turn (queue.go).
//
// Exchange hands the core's actions to four parts, none of which knows the Exchange. downloads and
// originReads bring pieces in, storage keeps them, and uploads sends them. All report to the core
// through its inbox.
//
// # The path of a cold pull
//
// A client asks for a blob that neither this node nor any other has. Here this node reads the
// registry itself; docs/dev/architecture.md shows the case with a seed:
//
//	Open              open.go         finds nothing on disk, joins the blob's pull (join)
//	                                  and tells the core (post Wanted); it waits in Handle.await
//	step, act         loop.go         the core answers events with actions, which act carries out:
//	  openBlob        storage.go      makes room in the store
//	  findProviders   discover.go     asks gossip, then the DHT
//	  fetchOrigin     fromorigin.go   opens the blob at the registry (originFetch.run, readOrigin);
//	                                  Open returns a Handle once the registry has answered
//	copyPieces        fromorigin.go   reads the blob piece by piece (readPieces)
//	  passPiece       fromorigin.go   a piece that takes 100 ms or more, the first one while the
//	                                  registry's speed is unknown, and any piece while memory is
//	                                  short: arrival.add (arrival.go) writes
//	                                  each block to disk as it comes and wakes the readers;
//	                                  OriginStarted tells the core, and it offers the piece to peers;
//	                                  the hash of the piece is signed at its end
//	  hashPieces      fromorigin.go   a piece that takes only milliseconds: computes its hash and its
//	                                  part of the blob's digest in one pass (store.SumPiece)
//	  storePiece      fromorigin.go   signs the hash of such a piece; keepPiece
//	                                  (storage.go) writes it to disk and wakes the readers
//	Reader.WriteTo    reader.go       waits for bytes (await), reads them from the file and checks them
//	verify, commit    verify.go       compares the digest, releases the last piece to readers,
//	                                  and makes the blob durable
//
// If peers have pieces, the core returns RequestPiece instead, and the middle of the path is in
// frompeer.go: requestPiece, download.run, transfer (ask the peer). Then receiveBlocks hands blocks
// to arrival.addBlocks as they come, or receiveWhole reads the whole piece for keepPiece. At the
// peer, servePiece (upload.go) asks its own core whether to send.
//
// # Files in reading order
//
//	config.go       what the package needs: Config, Origin, Providers, Gossip
//	exchange.go     Exchange: its parts, New and Run
//	loop.go         the core's event loop and inbox; act maps every action to a function
//	hostmeter.go    tell the core how busy this host is, and which limits it has
//	open.go         Open, Stat and Has; demand.go reads the request for the core
//	queue.go        AwaitTurn: how many blobs are fetched for clients at a time (package fetchqueue)
//	handle.go       Handle: an open blob
//	reader.go       Reader
//	receipt.go      which bytes a reader has delivered, and how they are checked afterwards
//	pull.go         one blob on its way, and the table of all
//	state.go        blobState: what is here of that blob, its phases, and what its lock promises.
//	                Only state*.go take that lock: state_disk.go for the file and its writers,
//	                state_read.go for readers, uploads and reports, state_piecestore.go for
//	                where the pieces are held, and state_arrival.go, state_leftovers.go and
//	                state_window.go for the files of those names
//	pieces.go       which pieces are here, and who has sent them
//	users.go        for whom a pull stays open
//	storage.go      storage: open a pull's blob on disk, and write to it
//	verify.go       check the whole blob, and commit or discard it
//	frompeer.go     downloads: pieces from peers
//	arrival.go      pass a piece on while it arrives
//	fromorigin.go   originReads: pieces from the origin
//	inorder.go      read runs of pieces one after the other while this host is the limit
//	upload.go       uploads: pieces to peers
//	attest.go       signed piece hashes, and whose are trusted; evidence.go: proofs of wrong ones
//	discover.go     find holders of a blob
//	announce.go     tell the mesh what is here
//
// Needed less often:
//
//	todisk.go       Fetch: onto the disk, without a reader
//	prefetch.go     Prefetch: onto the disk, for a client that is expected soon
//	passedon.go     Keeper: store a blob that its client has got past the exchange
//	public.go       which blobs a request without credentials gets
//	confirm.go      finds out whether a blob that came with credentials is public
//	ranges.go       several ranges at once: whether their pieces are worth it, and fetching them together
//	offers.go       which pieces peers have, for that decision
//	seeds.go        what seeds do beyond public blobs: their logins, their copies, their tunnels
//	throttled.go    which registries rate limit this node or a seed
//	limitedseed.go  hosts read a private blob themselves while their seed's account is limited
//	origins.go      where a pull's blob can be read, and which origin is to blame
//	probe.go        measure how far an origin is
//	expects.go      whether a client that gets nothing should go on waiting
//	reasons.go      why bytes were read from an origin
//	unsized.go      an origin that does not tell a blob's size
//	partials.go     tell the core what the store has; peers get the pieces of partial blobs
//	leftovers.go    a pull of the whole blob reads again what ranges have left
//	compare.go      check a partial blob against the verified copy of a peer
//	rangelog.go     which unverified bytes this host requests again; reread.go: get them from the origin
//	mirrors.go      when the registry is asked before the host's mirrors
//	window.go       the disk refuses a blob: its pieces go through memory to the readers
//	giveway.go      a blob leaves the disk while it is read, because its client needs the room
//	repair.go       the disk has damaged pieces of an arriving blob: fetch them again
//	diskhealth.go   whether the disk takes blobs, and what an operator can do about it
//	progress.go     deadlines, and reports of how far a piece has come
//	portions.go     wake up once for each block of a slow origin, not for each packet
//	quarantine.go   peers to avoid
//	peerspeed.go    how fast peers send
//	status.go       Status, the counters behind it, and where the pieces of a blob came from
//	delivery.go     from whom a client got its bytes, and for whom it waited
//	waits.go        how one wait is divided among a lost peer, the mesh and the registry
//	adopt.go        Adopt: offer a blob of the store's external directory
//	network.go      signs that the host of a peer is alive or silent
//	keepopen.go     connections to the data ports of others
//	workers.go      goroutines that Run waits for, and running requests, for the core to cancel
//	buffers.go, errors.go, recent.go
//
// # Packages below
//
//	exchange/swarm     the policy core
//	exchange/control   messages between the cores of two nodes, and who the peers are
//	exchange/dataport  pieces between two nodes
//	exchange/wire      the formats of both
//	exchange/store     blobs and pieces on disk
//	exchange/pace      rate limits
//	exchange/readorder which of the registry's responses for an image are read first
//	exchange/tracing   OpenTelemetry spans
//
// # Names
//
// A blob has the name that store.Scoped makes from its registry and digest. A file without a known
// digest has the name that store.File makes. Only seeds that are to read a blob are told its name.
// Other nodes see its id (package blobid), and get pieces only if they prove that they know the name.
// public.go decides which blobs a request without credentials gets.
//
// # Trust
//
// A piece from a peer is accepted only if its bytes match a hash that is signed by a node that read
// the piece from the origin or holds the whole verified blob. The signature covers digest, blob
// size, piece index and hash.
//
// On slow links the blocks of a piece go to peers before the piece is complete, and after a second
// to local readers too. A node gives away the last block only once the piece is proven
// (arrival.go). So a peer that sends all of a wrong piece has lied. Transfers and readers that got
// only some of its blocks fail.
//
// A reader returns the last byte of its range only when all bytes of the range are checked: a range
// that ends among blocks from peers waits for the whole piece.
//
// The disk is not trusted. The store checks what is read from it, for readers and for peers.
//
// The state of SHA-256 that comes with a piece is not signed and not trusted. The store uses it only
// if the pieces before lead to the same state (store.Step). The same holds for the checkpoints
// inside a piece (store.Summer.AddWhole).
//
// Local readers get pieces as they come, but the last piece of a blob only once the whole blob
// matches its digest, so that a corrupt blob never ends cleanly. If a blob proves wrong, readers
// that were given some of it fail with ErrRestarted, and the others go on with new bytes. If the
// blob has at most 64 MiB, the new bytes are held back until the whole blob is proven. A blob of
// one piece is delivered whole or not at all. The reader of a part (Request.Ranges) may get the
// last piece on its attested hash alone, since a part proves nothing about the whole. Lazy pullers
// need that: the index that they read first is at the end of the blob.
//
// Leftovers are pieces of a blob that no node is about to verify as a whole. Readers of ranges get
// them. A pull of the whole blob keeps the leftovers of an interrupted pull on its own node, and
// takes other leftovers only if it has no other source (leftovers.go, here and in the core). A
// host that requests such bytes again gets them from the origin, until two reads agree (reread.go).
//
// A file has no digest. Its pieces are trusted on their attested hashes, and Config.Seal finds out
// whether other bytes belong to its name. That is treated like a digest mismatch.
//
// The package accepts only members as peers, ed25519 identities, digests that go-digest validates,
// and blobs up to swarm.MaxBlobSize. Seeds are told the registry and repository of a blob. No URL
// and no credential goes to a peer.
//
// # Lifecycle
//
//	x, err := exchange.New(cfg, host, store, origin, providers, gossip)
//	go x.Run(ctx)                          // returns when all its goroutines have ended
//	h, err := x.Open(ctx, fetch.Request{Ref: ref, Digest: d, Size: -1, From: fetch.Mesh})
//	r, err := h.Reader(0, -1)
//	n, err := r.WriteTo(w)                 // bytes flow while the blob is being fetched
//	r.Close(); h.Close()
//	err = x.Fetch(ctx, want, progress)     // onto the disk, for nobody to read yet
//
// Run ends in this order: no new streams and requests; pulls fail with ErrClosed; transfers are
// cancelled and waited for; partial blobs are closed and stay on disk. The host and the store
// belong to the caller, who closes them after Run has returned.
//
// All exported methods may be called from any goroutine. A Reader is used by one goroutine, and
// any other may close it, which ends a blocked Read or WriteTo.
package exchange
