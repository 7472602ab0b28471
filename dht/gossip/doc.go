// Package gossip tells a node who the members of the mesh are, and which members of a zone hold
// or import which blob. It never carries pieces.
//
// # The path of an announcement
//
//	Announce                        announce.go  queues the blob; if many members are about to
//	                                             announce it, most wait (announceDelay)
//	runPublisher, publishQueued     announce.go  publishes a have message in the zone's topic,
//	                                             unless enough other members have done so
//	screen, read                    pubsub.go    at another node: check it, pass it on
//	handleHave                      announce.go  records the holder in holdings; a relay also
//	                                             queues the message for the other topic
//	enqueueForward, publishForwards backbone.go  relay to backbone, and from there to other zones
//	Holders                         query.go     answers the exchange
//
// Presence messages take the same path: heartbeat publishes them, and handlePresence applies them
// to the table of members (presence.go).
//
// # Files in reading order
//
//	gossip.go      Config, Gossip, New, Run
//	message.go     the wire format
//	pubsub.go      topics, and checks of messages (limits.go: what a neighbour may forward)
//	presence.go    describe this node, keep track of the others
//	members.go     the table of members
//	hello.go       exchange members with a new peer (roster.go: which ones)
//	outdated.go    greet a node of another protocol
//	replaced.go    go on when a peer's connection is replaced
//	announce.go    announce blobs (schedule.go: at the right time)
//	holdings.go    who holds which blob
//	backbone.go    forward messages between zones
//	relay.go       which nodes are relays; rendezvous hashes
//	watch.go       report members that go missing
//	missing.go     apply and refute such reports
//	query.go       questions of other packages
//	callbacks.go   call those of Config
//	coordinate.go  network coordinates on the wire
//	traffic.go     counters (tracer.go: what else pubsub tells us)
//
// # Topics
//
//	/meshd/V/zone/<zone>  all nodes of the zone: presence, have messages, and what relays forward
//	                      from other zones
//	/meshd/V/backbone     seeds and relays: their presence, and one have message for each zone,
//	                      blob and state
//
// Relays are the Config.Relays members of a zone that rank highest by rendezvous hash of zone and
// peer id. Each node computes this for itself; if views differ, that costs a few messages but
// loses none. A relay that is not connected for 20 s is replaced until it is back. Each node
// watches only the members just above it in rank, so a relay needs no connection to its whole zone.
// About 8 % of the traffic crosses zones; with one flat topic it would be a third.
//
// # Missing members
//
// In a large mesh few nodes are connected to a member, and a silent one is forgotten only after
// hours. So the 2*Config.Relays nodes just below a member in rank report it when their connection
// to it stays lost. All nodes then set Member.Reported until the member speaks again, and package
// node/mesh/topology stops using it. Reports about relays go to all zones. Seeds are not reported,
// because all nodes are connected to them.
//
// A report may be wrong. A member that hears one about itself, or a goodbye in its name, sends a
// presence within 1.5 s. If it was cut off, a watcher tells it on a stream of /meshd/reported/V
// once they are connected again. A watcher reports a member only once for each loss of its
// connection.
//
// The lower a watcher ranks, the longer it waits: up to four minutes in a zone of 5,000. That
// limits the reports, and the presences after a split, to about 20 a second. Relays rank first and
// are reported within seconds. A zone that is cut off as a whole causes no reports.
//
// # Messages
//
// A message is a kind byte and a body. Integers are unsigned varints, and strings and lists start
// with their length. Trailing bytes make a message invalid. A new layout needs new topic names.
//
//	1 presence  peer id, seq, milliseconds until the next one (at most an hour), flags (1 seed,
//	            2 relay, 4 leaving, 8 zone inferred, 16 coordinate), zone, data host (IP or empty),
//	            data port, addresses (at most 8), and with flag 16 a coordinate: 10 big-endian
//	            float32 (vector of 8, height, both in seconds, and error)
//	2 have      peer id, seq, zone, items (at most 64): state (1 importing, 2 holding),
//	            algorithm (1 sha256, 2 sha512), sum
//
// A presence with 0 milliseconds and without flag 4 is a report that the member is missing. Its seq
// is the time on the member's clock at which the watcher lost it.
//
// The address /p2p-circuit means that members cannot dial the node (see node/mesh/reach).
//
// Messages are not signed: connections are authenticated, and all members have the mesh key. A
// message's id is the hash of topic and body. So pubsub drops the same message from several
// relays as a duplicate (for two minutes), but not a repeated announcement, which has a new seq.
// Invalid messages are not forwarded, so the neighbour that sent one is to blame: the log names
// it, once a minute.
//
// What a connected peer says about itself is never overridden by messages of other nodes, except
// for its coordinate and whether it is a relay, which change over time. Messages about this node
// are ignored. A coordinate's components must be within 10 s and its error between 0 and 1.5. This
// package does not judge whether it is true; see node/mesh/topology.
//
// # Hello
//
// On each new connection the dialer opens a stream of protocol /meshd/hello/V. Both sides send
// one frame and close: length, own presence, and up to 256 members with the age of their presence
// in seconds. So a peer's zone is known after one round trip, and a new node knows the members
// before its first gossip heartbeat. A node that leaves sends some peers a last hello that says so.
//
// From Sizes.Large members on, the dialer lists only 16 members, and it greets few of the peers that it
// has dialed only for a request (needsHello).
//
// # Limits
//
// A message has at most 4 KiB, a hello 64 KiB. A neighbour may forward 100 new messages a second,
// with bursts of 500. Of these, 40 a second may be reports. Copies of known messages do not count.
// Messages above the limit are dropped before pubsub sees them, so they can still come from another
// neighbour, or later from the same one.
//
// A zone hears of the same blob and state at most three times a minute, the backbone once. If
// three members have announced within 15 minutes that they hold a blob, other members do not
// announce it. If a whole zone is about to announce the same blob, the three highest ranked do it
// at once, and the others hear of it before their turn, which comes within a second. Messages that
// no peer could receive do not count.
//
// Each node sends its presence every Config.Interval, jittered by a fifth. If it knows n members,
// and n is above 60, it sends one every n/60 intervals, so that a zone of any size hears at most
// two a second. A new node sends its first three presences faster. A member that is not connected
// is forgotten after 3.5 of its intervals, or if its connection has just broken, after 1.5.
//
// At most 20000 members are known. If the table is full, a peer that connects replaces the member
// that was silent for longest. If a message has a sequence number more than an hour in the future,
// later messages with normal numbers still count as new.
//
// # Traffic
//
// Measured with gossipsub on a simulated network (TestTrafficIsBounded): bytes of pubsub frames
// that a node sends, mean and maximum.
//
//	nodes   idle B/s       bytes for a layer that all nodes pull at once
//	   25   1056, 1293     1901, 2654
//	   48   1042, 1296     1553, 2185
//	  100    986, 1229     2692, 3710
//	  200   1095, 1396     1852, 2638
//
// Larger zones have the same traffic up to 7200 members, where the interval reaches its maximum
// of an hour. Relays and seeds send as much again on the backbone. Each blob that is announced
// again every 20 minutes adds 0.5 B/s at every node.
//
// # Lifecycle
//
// New joins the topics. Run works until ctx is done, tells the mesh that this node leaves, and
// returns when its goroutines have ended. A Gossip runs once. Announce and Holders may be
// called from any goroutine and never wait for the network. Config's callbacks are called one
// at a time, in order, without a lock held.
package gossip
