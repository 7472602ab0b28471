package copies

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/share"
)

// What a seed works on at a time.
const (
	maxOffers     = 512
	maxCopies     = 64
	maxHostCopies = 4 // for one host
)

// Seed says what a seed takes, and how.
type Seed struct {
	// Private means that the seed takes private blobs too.
	Private bool
	// InZone reports whether a member is in the seed's zone.
	InZone func(peer.ID) bool
	// Copy returns when a blob that a host has is on the seed's disk.
	Copy func(ctx context.Context, from peer.ID, b Blob) error
}

var errOtherZone = errors.New("offer of blobs from another zone")

// Serve takes the offers of hosts. stop ends the copies under way, and waits for that.
func Serve(h host.Host, s Seed) (stop func()) {
	t := taker{s, share.New(maxCopies, maxHostCopies)}
	stopPublic, stopPrivate := ask.Serve(h, Protocol, maxOffers, offerTimeout, t.answer), func() {}
	if s.Private {
		stopPrivate = ask.Serve(h, PrivateProtocol, maxOffers, offerTimeout, t.answer)
	}
	return func() {
		stopPublic()
		stopPrivate()
	}
}

// taker answers offers.
type taker struct {
	Seed
	copying *share.Slots // by host
}

func (t taker) answer(ctx context.Context, from peer.ID, s io.ReadWriter) error {
	if !t.InZone(from) {
		return errOtherZone
	}
	blobs, err := readOffer(s)
	if err != nil {
		return err
	}
	kept := make([]bool, len(blobs))
	var all sync.WaitGroup
	for i, b := range blobs {
		if b.Private && !t.Private {
			continue
		}
		release, err := t.copying.Wait(ctx, string(from))
		if err != nil {
			break
		}
		all.Go(func() {
			defer release()
			err := t.Copy(ctx, from, b)
			if kept[i] = err == nil; err != nil && ctx.Err() == nil {
				log.Infow("cannot copy a blob from a host", "blob", b.Digest, "peer", from, "err", err)
			}
		})
	}
	all.Wait()
	return json.NewEncoder(s).Encode(kept)
}
