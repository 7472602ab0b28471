package trust

import (
	"fmt"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
)

// ParseAllow parses an allow list: one peer id per line. Empty lines and text after # are ignored.
func ParseAllow(text string) ([]peer.ID, error) {
	peers := []peer.ID{}
	n := 0
	for line := range strings.Lines(text) {
		n++
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		p, err := peer.Decode(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: not a peer id", n)
		}
		peers = append(peers, p)
	}
	return peers, nil
}
