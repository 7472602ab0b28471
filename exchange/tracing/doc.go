// Package tracing follows pulls through the mesh with OpenTelemetry spans. A pull is one trace, of
// which each node that takes part sends its own spans:
//
//	pull                             node that the client asked   Join
//	  GET blob                                                    Start
//	    ask registry                                              Start
//	    wait for first byte                                       Start
//	    fetch blob                                                Blob
//	      find members                                            Blob.Begin
//	      pieces from peer           one for each peer            Blob.BeginPeer
//	        serve pieces             the peer                     Serve
//	          fetch blob             how the peer itself got it   Blob, Follow
//	            read from registry
//	      verify
//
// # Between nodes
//
// A request for a piece carries the header traceparent of W3C Trace Context if the trace is sampled,
// so the node that starts a trace decides about sampling. A node may have fetched the blob before
// anybody's trace asked for it: seeds do, since they start to read when a node says what it wants.
// So a Blob keeps what happened, and becomes spans when the first trace asks for one of its pieces,
// up to a minute after its end.
//
// # Bounds
//
// There is a span for each kind of work and each peer, never for a piece. Whatever a peer writes
// into its headers, its requests make this node send at most maxOwned spans in groupIdle, plus the
// spans of the blobs that it asks for.
//
// # What spans say
//
// Digests, sizes, counts, times, peer ids, zones, HTTP methods and status codes. They never have
// names of images, URLs, addresses, credentials or the text of errors (docs/security.md).
//
// A nil *Tracer, *Blob, *Step or *Group is valid and does nothing, so that a node without traces
// pays for a comparison with nil. All methods may be called from any goroutine.
package tracing
