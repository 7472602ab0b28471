package gossip

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/codec"
)

// Limits on messages. A message that exceeds one of them is invalid.
const (
	maxMessage = 4 << 10 // bytes
	maxPeerID  = 64      // bytes
	maxZone    = 63      // bytes
	maxAddrs   = 8
	maxAddr    = 256 // bytes of one multiaddr
	maxItems   = 64
	maxEvery   = time.Hour // between two presence messages
	maxSeq     = 1 << 63
)

const (
	kindPresence = 1
	kindHave     = 2
)

var errMalformed = codec.ErrMalformed

// presence is a node's description of itself.
type presence struct {
	Member                // without Direct
	Seq     uint64        // Unix milliseconds or more, so that it grows over restarts too
	Every   time.Duration // time until the next presence, in whole milliseconds, without jitter
	Leaving bool
}

// have announces that a node holds blobs, or is importing them into its zone.
type have struct {
	ID    peer.ID
	Seq   uint64 // as in presence; without it pubsub would drop repeated announcements
	Zone  string
	Items []item
}

// item is one blob of a have message.
type item struct {
	Digest  digest.Digest
	Holding bool // false: importing
}

func (p presence) encode() []byte { return encode(kindPresence, p.fields) }

func (h have) encode() []byte { return encode(kindHave, h.fields) }

// encode returns an encoded message. It cannot fail: the fields of this node's own messages are
// valid, and those of other nodes were checked when they came.
func encode(kind byte, fields func(*codec.Codec)) []byte {
	c := codec.Writer([]byte{kind})
	fields(c)
	b, _ := c.Written()
	return b
}

// decode parses a message and returns a presence or a have.
func decode(b []byte) (any, error) {
	if len(b) == 0 || len(b) > maxMessage {
		return nil, fmt.Errorf("%w: %d bytes", errMalformed, len(b))
	}
	c := codec.Reader(b[1:])
	var msg any
	switch b[0] {
	case kindPresence:
		var p presence
		p.fields(c)
		msg = p
	case kindHave:
		var h have
		h.fields(c)
		msg = h
	default:
		return nil, fmt.Errorf("%w: kind %d", errMalformed, b[0])
	}
	if err := c.End(); err != nil {
		return nil, err
	}
	return msg, nil
}

func (p *presence) fields(c *codec.Codec) {
	peerID(c, &p.ID)
	codec.Number(c, &p.Seq, maxSeq)
	every := p.Every / time.Millisecond
	codec.Number(c, &every, maxEvery/time.Millisecond)
	p.Every = every * time.Millisecond
	located := p.Coord != nil
	c.Flags(&p.Seed, &p.Relay, &p.Leaving, &p.Inferred, &located)
	zone(c, &p.Zone)
	codec.Text(c, &p.DataHost, 45)
	if a, err := netip.ParseAddr(p.DataHost); p.DataHost != "" && (err != nil || a.String() != p.DataHost || a.IsUnspecified()) {
		c.Fail("data host")
	}
	codec.Number(c, &p.DataPort, math.MaxUint16)
	codec.List(c, &p.Addrs, maxAddrs, 1, func(a *ma.Multiaddr) {
		raw := string(a.Bytes())
		codec.Text(c, &raw, maxAddr)
		if !c.Reading() {
			return
		}
		var err error
		if *a, err = ma.NewMultiaddrBytes([]byte(raw)); err != nil || len(*a) == 0 {
			c.Fail("address")
		}
	})
	if located {
		p.Coord = cmp.Or(p.Coord, new(Coordinate))
		p.Coord.code(c)
	}
}

func (h *have) fields(c *codec.Codec) {
	peerID(c, &h.ID)
	codec.Number(c, &h.Seq, maxSeq)
	zone(c, &h.Zone)
	codec.List(c, &h.Items, maxItems, 1, func(it *item) {
		state := byte(1)
		if it.Holding {
			state = 2
		}
		codec.Between(c, "state", &state, 1, 2)
		it.Holding = state == 2
		c.Digest(&it.Digest, algorithms...)
	})
	if len(h.Items) == 0 {
		c.Fail("no items")
	}
}

func peerID(c *codec.Codec, id *peer.ID) {
	codec.Text(c, id, maxPeerID)
	if _, err := peer.IDFromBytes([]byte(*id)); err != nil {
		c.Fail("peer id")
	}
}

func zone(c *codec.Codec, z *string) {
	if codec.Text(c, z, maxZone); !ValidZone(*z) {
		c.Fail("zone")
	}
}

// algorithms are those that messages have a code for.
var algorithms = []digest.Algorithm{digest.SHA256, digest.SHA512}

// sendable reports whether a blob can be announced.
func sendable(d digest.Digest) bool {
	return d.Validate() == nil && slices.Contains(algorithms, d.Algorithm())
}

// ValidZone reports whether z is a valid zone name: 1 to 63 characters of a-z, 0-9, '.', '-', '_'.
func ValidZone(z string) bool {
	if len(z) == 0 || len(z) > maxZone {
		return false
	}
	for _, c := range []byte(z) {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '.' && c != '-' && c != '_' {
			return false
		}
	}
	return true
}
