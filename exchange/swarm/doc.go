// Package swarm decides how a node takes part in distributing blobs: which piece to request from
// which peer, which peers to serve, who reads from the origin (the registry), who imports a piece
// into a zone, and which peers to distrust. It only decides. Package exchange carries the
// decisions out on the real network and package netsim on a simulated one, so a simulation runs
// the code that ships.
//
// # Contract
//
// The core is a pure state machine. It has no goroutine, lock, clock, file, socket, log or global
// randomness, and no decision depends on the order of a map: the same seed and the same events at
// the same times give the same actions. One goroutine drives it:
//
//	core := swarm.New(cfg, seed)
//	for {
//		var alarm <-chan time.Time
//		if at, ok := core.Deadline(); ok {
//			alarm = time.After(at.Sub(now()))
//		}
//		var ev swarm.Event
//		select {
//		case ev = <-inbox:
//		case <-alarm:
//			ev = swarm.Tick{}
//		case <-ctx.Done():
//			return
//		}
//		for _, a := range core.Step(now(), ev, nil) {
//			carryOut(a) // never blocks; its outcome is an event in the inbox
//		}
//	}
//
// The driver
//   - sends Member for a peer before anything that comes from it,
//   - sends Held before the first message about a blob that its store has,
//   - verifies each piece against its attested hash before PieceArrived,
//   - has stored a piece before it reports it,
//   - reports the progress of pieces that take long,
//   - answers each ProbeOrigin,
//   - sends HostMeasured while blobs are wanted, if the host may be busy or limited.
//
// # Where to find what
//
// One cold pull passes through these files, in this order:
//
//	event.go, action.go    what the driver reports, and what it is asked to do
//	core.go                Core: hands each event to the part of the blob that it concerns
//	blob.go                the parts of a blob, and work, which runs all that is due
//	state.go               the states of a blob, and the transitions between them
//	session.go             a blob is wanted, read by local clients, and given up
//	discovery.go           finding peers and seeds that have a blob
//	askseed.go             which blobs a seed fetches for others
//	neighbour.go           which peers are our neighbours for a blob
//	have.go                exchanging with them who has which piece
//	claim.go, lease.go     the leases that we ask for before we read or import, and those that we grant
//	arbiter.go             which node grants leases
//	readers.go             which nodes read a blob from the origin
//	origin.go              which part of it this node reads
//	path.go                the round trip and the rate of each path, and how much may be under way on it
//	passing.go             passing a piece on while it arrives
//	request.go             which piece is requested from which peer of our zone
//	places.go              how many requests a peer gets at a time, and for which images
//	spare.go               the peers that are asked only for what no other has
//	upload.go              which peers are served, and in which order
//	verify.go              checking the whole blob, and convicting nodes that signed wrong hashes
//
// The others are for what not every pull meets:
//
//	message.go, config.go  what nodes say to each other; settings and constants
//	piecetable.go          which pieces we and our neighbours have
//	import.go, zone.go     bringing pieces into our zone from other zones
//	importorder.go         which pieces are imported next
//	importhold.go          whether imports wait for our zone's reading of the origin
//	source.go              the zone from which a piece is imported
//	export.go              how many pieces go to other zones at a time
//	forwarded.go           neighbours behind NAT, whose pieces pass a third node
//	lines.go               the connections to a peer of another zone
//	distance.go            how far an origin is from each zone
//	width.go               how fast it sends to each zone, and which zones are too thin to read
//	rendezvous.go          the members of a swarm that an arbiter names to others
//	speed.go               measuring how fast bytes come, and how long a transfer will still take
//	estimate.go            the rule for all that is slow: if another source would be sooner, ask it too
//	price.go               when the origin may be asked for what peers are to bring
//	forecast.go            whether other zones will be late, before they are
//	thinzone.go            whether a wide zone has waited too long for a thin one
//	slowseed.go            whether the links of our seeds will make a pull late
//	slowholder.go          whether the links of the neighbours that have a blob will make it late
//	takeover.go            reading an image for our zone if other zones or seeds are too slow
//	evidence.go, probe.go  whether the origin would add anything to what peers bring
//	overtake.go            the gate for such second reads, and their requests
//	originspeed.go         how fast the origin would send to this node
//	unanswered.go          peers that send no pieces
//	liveness.go            peers that send nothing at all
//	awaitreader.go         waiting for the node that reads a blob whose size the origin does not tell
//	connections.go         how many connections to an origin are worth while
//	stream.go              blobs for which the store has no room
//	member.go              the nodes we know, and what follows when one is lost
//	standing.go            how we treat a peer: usable, slow, paused, distrusted or isolated
//	penalty.go             which failures lead there, and for how long
//
// layout.go, bitmap.go, units.go and time.go are small tools.
//
// # States of a blob
//
// A blob is in one state at a time:
//
//	idle        not wanted here, and the store has reported nothing of it
//	partial     not wanted here; peers may get the pieces in the store
//	sizing      wanted, of unknown size
//	opening     wanted; the store has been asked for room
//	fetching    wanted; pieces are missing
//	streaming   fetching through memory, since the store has no room
//	verifying   every piece is here; the whole is being checked
//	held        whole, checked and stored
//
// Only these functions change it. Names in capitals are events, and AskSeed and Hello are messages:
//
//	transition        from                           to          when
//	becomeSizing      idle                           sizing      Wanted, or AskSeed at a seed
//	becomeOpening     sizing                         opening     Wanted, Hello or OriginSized tells the size
//	becomeOpening     idle                           opening     Wanted or AskSeed; an earlier session left the size
//	becomeFetching    sizing, opening                fetching    Held
//	becomeFetching    partial                        fetching    Wanted, or AskSeed at a seed
//	becomeFetching    verifying                      fetching    VerifyFailed, PiecesLost
//	becomeStreaming   sizing to fetching             streaming   StreamOnly
//	becomeStreaming   verifying                      streaming   StreamOnly, if the disk failed to keep the blob
//	becomeVerifying   fetching                       verifying   the last missing piece is here
//	becomeHeld        verifying                      held        Verified
//	becomeHeld        idle, partial                  held        Held, with all pieces
//	becomePartial     idle                           partial     Held, with some pieces
//	becomeIdle        sizing to verifying            idle        giveUp: OpenFailed, Unwanted, Withdraw, no reader, no source,
//	                                                             content that is corrupt or of another size,
//	                                                             or a seed has read all that other zones need
//	becomeIdle        partial, held                  idle        Dropped
//	becomeIdle        held                           idle        Wanted, since the store has lost it
//
// Who wants a blob, and whether only parts of it (a sparse session), is kept in type session. Each
// part of a blob, such as requests or claims, changes its own fields only.
//
// # How a blob is distributed
//
// The size of a blob alone decides how it is cut into pieces (LayoutOf).
//
// Leases. Every byte leaves the origin once and enters each zone once, because a node takes a
// lease on each unit before bringing it in. Units are stripes of 16 MiB at the origin and single
// pieces at the border of a zone. The unit's arbiter keeps the lease. All nodes compute the
// arbiter in the same way, by rendezvous hashing among a few nodes. For the origin these are the
// seeds; if there are none, they are three nodes of a small mesh or three relays of a large one.
// For a zone they are three of its nodes. An arbiter does not schedule. It grants a unit to the
// first node that asks, and tells the others who has it. Leases end by release, by the loss of
// their holder, or without renewal for leaseTime. An arbiter that dies, is isolated or does
// not answer is replaced by the next in rank, and holders tell the new one what they hold before
// others may ask it (handover). Arbiters also answer Join with members of the swarm.
//
// Origin. The seeds that are nearest to it share the stripes of a blob by rendezvous hashing. Each
// reads its own in order and then, from the end, those of slower seeds. Zones behind thin lines leave
// that to wide ones, and hosts behind thin links to others of their zone. A seed imports nothing that
// its zone does not want. Without a willing seed the nodes that want the blob read in the same way. A
// node asks the peers for which it waits for a sign of life, and goes on without the silent ones. As a
// last resort it reads without a lease.
//
// Paths. A node knows the least round trip and the best recent rate of each near peer, other zone
// and registry, across blobs. Their product sets how much it requests and sends at a time.
//
// Slow sources. Each transfer has a speed, which falls while nothing comes. If another source would
// clearly bring a piece sooner, it is asked too: another peer, a new connection to the origin, or
// the origin in place of peers. The last has a price. Nodes tell each other how fast the origin
// sends to them, and a node waits until its readers are later than they would be without the mesh.
// With Config.WaitForPeers it waits even then, and so it does unless a probe shows that the origin
// would add to what peers bring. The nodes of a crowd begin one by one, and each counts on its
// share only. If other zones or the links of our seeds are sure to make a pull late, one host reads
// the rest for its zone at once.
//
// Within a zone. A node chooses its least busy neighbour and requests the rarest piece that this
// neighbour has, ties at random. Pieces for which a local reader waits go first. All links are
// busy if every node receives as much as it sends. So the provider is chosen before the piece,
// and few requests wait at a provider; others are refused with a time to come back. Copies
// multiply fastest if one upload runs at a time, so the next one starts only when the uplink
// could carry it (type uploads). A provider first sends what no other near node has, to one peer
// at a time, and refers the others to that peer; then what other zones ask for; then the rest. On
// slow links the start of a blob goes first too, because clients wait for it. A seed without local
// readers leaves the links to nodes that have some until it has read its share of the origin. If
// pieces pile up at one node, each host asks it only for its own portion of them (spare.go).
//
// Crowds. If many nodes of one zone want a small blob over slow links, each requests only a few
// pieces at a time, sends no more than that, and lets no request wait, so that a piece is soon
// passed on (crowdTransfers). The node that reads the blob from the origin sends each piece once.
//
// Passing on. On slow links a piece takes long, and each hop would add that time. So a node
// announces a piece, and serves it, from its first block on (RequestPiece.Passable, type passing).
//
// Between zones. A few nodes of each zone import: those that rendezvous hashing puts first among
// the nodes that want the blob. They know each other. The pipes between zones may be the
// bottleneck, so a piece leaves a zone only once if possible. Each piece has an order of zones:
// the first takes it from where it is, and the others from zones that got it, but never from the
// zone that has most pieces, where all would wait. Nobody waits for a zone that sends slowly, and
// a small zone does not wait while its own line idles (source.go). A node that cannot keep up with
// its own zone imports nothing.
//
// Neighbours. In a small mesh (Config.AskAll) a node that wants a blob greets all others. In a
// larger one it chooses half of its neighbours at random from the members that arbiters name; the
// other half choose it. A node that has no room answers with Bye.
//
// Full store. A blob for which the store has no room is streamed through memory to local readers
// (StreamOnly). Peers do not hear of its pieces, no lease is taken for them, and the origin is
// read only for what nobody else has or is about to fetch (type stream).
//
// # Trust
//
// Each piece comes with a hash signed by the node that read it from the origin, its attester. A
// peer whose bytes do not match that hash is penalised. Peers that send bad data, send nothing,
// or lack pieces they announced are asked for nothing for a while, and what they announce does
// not count. They are still served and stay arbiters: what one node found out must not change
// what all have to agree on. The pieces that such a peer brought in are brought in again by one
// of the nodes that complain about it.
//
// If all pieces match but the whole does not match its digest, everything is fetched again from
// other peers. Attesters whose hashes differ from the proven ones are isolated. If others give
// the same wrong bytes, or too many repairs fail, the node reads the origin itself; only if that
// is wrong too is the blob corrupt (type trust).
//
// # Sources
//
// The time bounds behind the rules are from Kumar and Ross, "Peer-Assisted File Distribution: The
// Minimum Distribution Time" (2006), rendezvous hashing is from Thaler and Ravishankar (1998).
package swarm
