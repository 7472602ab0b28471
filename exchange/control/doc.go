// Package control exchanges the swarm's messages between nodes, and knows the peers: their zones,
// roles and data ports.
//
// Each node opens a libp2p stream to each peer for what it sends (send.go), and accepts one from
// each peer (receive.go). A stream starts with a card that introduces the node (wire.Card), and
// frames of messages follow. Messages arrive once and in order. If a queue overflows or a stream
// breaks, messages may be lost, and they are never repeated: the core then gets MemberLost, and
// Member again if the peer is still connected. If the stream broke because its connection was
// replaced, the core gets Reconnected instead. If the peer had no room for a connection, it gets
// TurnedAway.
//
// If a peer sends nothing after a message to it, Config.Unanswered is called, so that the caller
// can check whether the peer is alive.
//
// A peer's zone comes from the topology (SetMember) or from the peer's card. Peers without a known
// zone are never named to the core.
//
// All methods may be called concurrently.
package control
