package bootstrap

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

// A peers file has one multiaddr with /p2p/ID a line. A comment before the addresses of a member
// says more about it. Earlier releases skip the comments, and write none.
//
//	# member SEEN ZONE ROLE HOST
//	# expected
//	# left
//	# written off TIME
//
// Times are in Unix seconds, ROLE is seed or node. The other lines follow if the field of Saved with
// their name is set. The file ends with a line "# name NAME ADDRESS" for each entry of lastNames.
const (
	memberComment     = "# member "
	leftComment       = "# left\n"
	expectedComment   = "# expected\n"
	writtenOffComment = "# written off "
)

// seenPrecision is the precision of the times of connected members in the file. It is coarse, so
// that the file rarely has to be rewritten.
const seenPrecision = time.Hour

// PeersFile returns the content of the peers file, which the node uses to find the mesh after a
// restart. It is nil while no member is known, so that the caller keeps the previous file. In a large
// mesh it is also nil for a while after each result.
func (b *Bootstrapper) PeersFile() []byte {
	if !b.saving.isDue() {
		return nil
	}
	members := b.cfg.Members()
	b.saved.update(members, time.Now())
	text := peersText(b.saved.list())
	if text == nil {
		return nil
	}
	names := b.lastNamesText()
	b.saving.done(max(len(members), strings.Count(names, "\n")))
	return append(text, names...)
}

// LastPeersFile is PeersFile without the pause, for a node that stops.
func (b *Bootstrapper) LastPeersFile() []byte {
	b.saving.done(0)
	return b.PeersFile()
}

func peersText(members []Saved) []byte {
	var b bytes.Buffer
	for _, m := range members {
		role, seen := "node", m.Seen
		if m.Seed {
			role = "seed"
		}
		if !m.Lost {
			seen = seen.Truncate(seenPrecision)
		}
		if m.Zone != "" {
			fmt.Fprintf(&b, "%s%d %s %s %s\n", memberComment, seen.Unix(), m.Zone, role, m.Host)
		}
		if m.Expected {
			b.WriteString(expectedComment)
		}
		if !m.WrittenOff.IsZero() {
			fmt.Fprintf(&b, "%s%d\n", writtenOffComment, m.WrittenOff.Unix())
		}
		if m.Left {
			b.WriteString(leftComment)
		}
		for _, a := range m.Addrs {
			fmt.Fprintf(&b, "%s/p2p/%s\n", a, m.ID)
		}
	}
	return b.Bytes()
}

// parsePeers returns the members in a peers file, and skips lines that are not valid. Members
// without a comment count as seen now.
func parsePeers(text []byte, now time.Time) (members []Saved) {
	next := Saved{Seen: now}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, memberComment); ok {
			next = parseComment(rest, now)
			continue
		}
		if rest, ok := strings.CutPrefix(line, writtenOffComment); ok {
			next.WrittenOff = parseTime(strings.TrimSpace(rest), now)
		}
		next.Expected = next.Expected || line == expectedComment
		next.Left = next.Left || line == leftComment
		full, err := multiaddr.NewMultiaddr(strings.TrimSpace(line))
		addr, id := peer.SplitAddr(full)
		if err != nil || id == "" || len(addr) != 2 {
			continue
		}
		if len(members) == 0 || members[len(members)-1].ID != id {
			next.ID = id
			members, next = append(members, next), Saved{Seen: now}
		}
		if m := &members[len(members)-1]; len(m.Addrs) < maxSavedAddrs {
			m.Addrs = append(m.Addrs, addr)
		}
	}
	return members
}

func parseComment(text string, now time.Time) Saved {
	words := append(strings.Fields(text), "", "", "", "")
	return Saved{Seen: parseTime(words[0], now), Zone: words[1], Seed: words[2] == "seed", Host: words[3]}
}

// parseTime returns the time in a comment, or now if that is not valid or later.
func parseTime(text string, now time.Time) time.Time {
	if t, err := strconv.ParseInt(text, 10, 64); err == nil && t < now.Unix() {
		return time.Unix(t, 0)
	}
	return now
}
