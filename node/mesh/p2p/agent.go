package p2p

import (
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"

	"github.com/meshd-project/meshd/internal/meshproto"
)

// Agent is the version and host name that a node tells each peer about itself: in libp2p's
// identify protocol it is the user agent, "meshd/VERSION HOSTNAME".
type Agent struct {
	Version string
	Host    string // the host's name
}

const (
	agentPrefix  = "meshd/"
	maxAgentWord = 64 // bytes; the longest host name of Linux
)

// String returns the text that peers receive: "meshd/VERSION HOSTNAME".
func (a Agent) String() string { return agentPrefix + agentWord(a.Version) + " " + agentWord(a.Host) }

// AgentOf returns what a peer has said about itself. Its fields are printable words of at most 64
// bytes. They are "" if the peer has said nothing. libp2p forgets what a peer said a minute after
// the connection has ended.
func AgentOf(peers peerstore.PeerMetadata, id peer.ID) Agent {
	said, err := peers.Get(id, "AgentVersion")
	if err != nil {
		return Agent{}
	}
	text, _ := said.(string)
	return parseAgent(text)
}

// SpeaksOtherProtocol reports whether a peer has identified itself, and not with meshproto.Name.
func SpeaksOtherProtocol(peers peerstore.PeerMetadata, id peer.ID) bool {
	said, err := peers.Get(id, "ProtocolVersion")
	return err == nil && said != meshproto.Name
}

func parseAgent(s string) Agent {
	s, ok := strings.CutPrefix(s, agentPrefix)
	if !ok {
		return Agent{}
	}
	version, host, _ := strings.Cut(s, " ")
	return Agent{Version: agentWord(version), Host: agentWord(host)}
}

// agentWord cuts s to maxAgentWord bytes, and replaces spaces and all characters that are not
// printable ASCII by question marks.
func agentWord(s string) string {
	return strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' {
			return '?'
		}
		return r
	}, s[:min(len(s), maxAgentWord)])
}
