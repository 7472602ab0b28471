// Package tags carries what the resolver (package names) knows to other nodes, and to the next run.
//
// # Who is asked
//
// Everything else in the mesh is checked against a digest, whoever sent it. A tag cannot be checked:
// a node that lies about one could make other hosts run its own image. So a node believes only the
// nodes that its operator has named (Config.Trusted).
//
// In an outage, a node asks these trusted nodes, the trusted seeds, and the trusted nodes that
// have announced a hash of the name in the DHT (holders.go). Each of them reports only what the
// registry has said to itself.
//
// # Who is told
//
// Each name has up to four witnesses, which are the trusted nodes that hosts keep informed about
// it. They are chosen by rendezvous hashing: two trusted nodes and two trusted seeds. One of each
// pair is the same for all names of a repository. A host sends them news of what the registry has
// said (news.go), and repeats it until they have accepted it (outbox.go). A witness that is new,
// or has been away, is told all its names. In a large mesh the hosts spread that over time, up to
// two minutes for 5,000 members. Fresh news is always sent at once.
//
// A witness that knows less than the host asks the registry itself. It does so only for registries
// that the operator has configured or allowed, or from which it already knows public tags. So no
// peer can make it send a request to another host.
//
// A host repeats the news that a witness has dropped, once that witness may ask the registry (retell.go).
// For `meshd doctor`, it asks its witnesses whether they know the tags that it has pulled (coverage.go).
//
// A mirror of the host may have an old tag, or give a private image to all who can reach it. So what a
// mirror has said goes only to nodes that ask for a client with the same mirrors (mirrors.go).
//
// # Credentials
//
// If grants are shared, a question may have the slow hash of a login, and the reply then has that
// login's grants (grants.go). A witness cannot check such news with the registry. So it asks the
// host for the grants, and takes them if it trusts that host. Otherwise it takes only the
// refusals.
//
// # Protocol
//
// One JSON object each way, on a stream of /meshd/tag/V: a question and a reply (message.go, peer.go).
//
// # The tags file
//
// Each row of the file is one JSON object on a line of its own (file.go). encoding.go has the
// forms of names, for the file and the protocol. Rows with private names are encrypted (sealed.go),
// unless the operator vouches for them.
package tags
