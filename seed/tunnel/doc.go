// Package tunnel carries the connections of hosts without egress through a seed.
//
// The package only moves bytes. Package origin decides when a host uses a tunnel (origin.Tunnel) and
// where a seed connects to (origin.Exit). TLS runs from the host to the registry, so the seed sees no
// login and cannot change an answer.
//
// # Protocol
//
// Each connection is a libp2p stream. The host writes an origin.Target, and the seed a reply. Each is
// JSON after its length in two bytes. Unless the reply has an error, the bytes of the connection
// follow. Only seeds that carry connections list the protocol in libp2p's identify.
//
// # Bounds
//
// A seed carries maxConns connections, maxHostConns of them for one host. Further ones wait for
// openTimeout. The seed closes a connection after idleTime without traffic. When all places are
// taken, each further connection replaces the one that has been idle for the longest time.
package tunnel
