package outdated

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/codec"
)

// The types of frames and the values of fields, as protocol 9 and those before it have them.
const (
	typeHello, typeBye         = 2, 4
	typeJoin, typeMembers      = 5, 6
	typeAskSeed, typeRefuse    = 7, 8
	typeClaim, typeVerdict     = 9, 10
	typeAskRange, typeAskLayer = 20, 22

	kindRefused = 5 // of a Refuse: the seed does not read that registry for peers
	stateWant   = 1 // of a Claim
)

// declineAll reads the control stream of a peer until it ends, and declines each request on a
// stream in the other direction.
func (g Guard) declineAll(ctx context.Context, in network.Stream) error {
	out, err := g.Host.NewStream(network.WithNoDial(ctx, "decline"), in.Conn().RemotePeer(), in.Protocol())
	if err != nil {
		return err
	}
	defer out.Close()
	defer context.AfterFunc(ctx, func() { _ = out.Reset() })()
	card, err := wire.AppendCard(nil, wire.Card{Zone: g.Zone, Seed: true})
	if err != nil {
		return err
	}
	if _, err := io.MultiWriter(in, out).Write(card); err != nil {
		return err
	}
	for frames := bufio.NewReader(in); ; {
		frame, err := wire.ReadFrame(frames, nil)
		if err != nil {
			return err
		}
		if no := decline(frame); no != nil {
			if _, err := out.Write(append(binary.AppendUvarint(nil, uint64(len(no))), no...)); err != nil {
				return err
			}
		}
	}
}

// decline returns the response that leaves a request to its sender, or nil if the frame needs none.
func decline(frame []byte) []byte {
	var kind byte
	var d digest.Digest
	c := codec.Reader(frame)
	c.Byte(&kind)
	c.Digest(&d, digest.SHA256, digest.SHA384, digest.SHA512)
	if c.Err() != nil {
		return nil
	}
	end := 2 + d.Algorithm().Size()
	blob, rest := frame[1:end], frame[end:]
	respond := func(kind byte, fields ...byte) []byte { return slices.Concat([]byte{kind}, blob, fields) }
	switch {
	case kind == typeHello:
		return respond(typeBye, 0) // no flags
	case kind == typeJoin:
		return respond(typeMembers, 0) // nobody
	case kind == typeAskSeed, kind == typeAskRange, kind == typeAskLayer:
		return respond(typeRefuse, kindRefused)
	case kind == typeClaim && len(rest) > 2 && rest[1] == stateWant:
		scope, units := rest[:1], rest[2:]
		return respond(typeVerdict, slices.Concat(scope, units, []byte{0})...) // no denials
	}
	return nil
}
