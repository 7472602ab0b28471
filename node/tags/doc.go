// Package tags lets nodes ask each other which manifest a public tag names. That saves the registry
// questions during a rollout, and replaces its answer while it is away.
//
// # Who is asked
//
// Everything else in the mesh is checked against a digest, whoever sent it. A tag cannot be checked:
// a member that lies about one could make other hosts run its own image. So a node believes only
// the members that its operator has named (Config.Trusted). Of these it asks up to two, chosen by
// rendezvous hashing, so that all nodes ask the same ones about a tag.
//
// That choice moves when nodes come and go. So each node announces a hash of the tags that it knows
// in the DHT. In an outage Tags.Recall also asks these holders, if the operator has named them. The
// youngest answer wins. An answer keeps its age when it is passed on.
//
// # Who answers
//
// Every node answers, from what its registry last told anonymous clients. If that is too old, it asks
// the registry, without credentials and once for all who wait. It does so only for registries that
// the operator has configured, or that clients on the same host use. So no peer can make it send a
// request to another host. [Kind] has the other questions.
//
// A mirror of the host may have an old tag, or give a private image to all who can reach it. So what a
// mirror has said goes only to nodes that ask for a client with the same mirrors (mirrors.go).
//
// Tags.Use tells the trusted nodes that a tag is in use, with the same question. So they know the
// tag when the registry is away. A seed that may not ask the registry asks the teller, if it believes
// that node.
//
// # Protocol
//
// One JSON object each way, of at most maxMessage bytes, on a stream of the libp2p host:
//
//	/meshd/tag/1    {"registry": HOST, "repository": NAME, "tag": TAG, "max_age": MS, "kind": KIND,
//	                 "mirrors": [HASH, …]}
//	                → {"digest": DIGEST, "age": MS, "private": BOOL}   or {}
//
// Age is the time since the registry was asked, so clocks need not agree.
//
// # Lifecycle and concurrency
//
// New starts to answer streams. Close stops that and waits for all questions under way. All methods
// may be called from any goroutine.
package tags
