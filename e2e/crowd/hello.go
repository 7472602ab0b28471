package crowd

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/codec"
	"github.com/meshd-project/meshd/internal/meshproto"
)

const (
	helloProtocol = "/meshd/hello/" + meshproto.Version
	rosterSize    = 256
	contacts      = 8 // of each other zone in a roster
	noLimit       = 1 << 20
)

// encodePresence returns the member's presence message. It promises the next one in an hour.
func (m *member) encodePresence() string {
	c := codec.Writer([]byte{1})
	codec.Text(c, &m.info.ID, noLimit)
	codec.Number(c, new(time.Now().UnixMilli()), 1<<62)
	codec.Number(c, new(time.Hour.Milliseconds()), 1<<62)
	c.Byte(new(byte(16))) // it has a coordinate
	codec.Text(c, &m.zone, noLimit)
	codec.Text(c, new(""), noLimit)  // data host
	codec.Number(c, new(0), noLimit) // data port
	codec.Number(c, new(1), noLimit) // addresses
	codec.Text(c, new(string(m.info.Addrs[0].Bytes())), noLimit)
	b, _ := c.Written()
	b, _ = binary.Append(b, binary.BigEndian, [10]float32{9: 1.5}) // whose error says that it is unknown
	return string(b)
}

func (m *member) writeHello(w io.Writer) error {
	var roster []*member
	for zone, list := range m.crowd.zones {
		if zone != m.zone {
			roster = append(roster, list[:min(len(list), contacts)]...)
		}
	}
	own := m.crowd.zones[m.zone]
	for _, i := range rand.Perm(len(own)) {
		roster = append(roster, own[i])
	}
	roster = roster[:min(len(roster), rosterSize)]
	c := codec.Writer(nil)
	codec.Text(c, &m.presence, noLimit)
	codec.List(c, &roster, rosterSize, 2, func(o **member) {
		codec.Number(c, new(0), noLimit) // age
		codec.Text(c, &(*o).presence, noLimit)
	})
	body, err := c.Written()
	if err == nil {
		_, err = w.Write(append(binary.AppendUvarint(nil, uint64(len(body))), body...))
	}
	return err
}

func skipHello(r io.Reader) error {
	frame := bufio.NewReader(r)
	size, err := binary.ReadUvarint(frame)
	if err != nil {
		return err
	}
	_, err = io.CopyN(io.Discard, frame, int64(size))
	return err
}

func (m *member) respondToHello(s network.Stream) error {
	if err := skipHello(s); err != nil {
		return err
	}
	return m.writeHello(s)
}

func (m *member) greet(ctx context.Context, id peer.ID) error {
	return ask.Peer(ctx, m, id, helloProtocol, func(s io.ReadWriter) error {
		if err := m.writeHello(s); err != nil {
			return err
		}
		return skipHello(s)
	})
}
