package node

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/seed/copies"
)

// handOverTime is how long a node that stops waits for seeds that still copy from it.
const handOverTime = 10 * time.Second

// openCopies makes a host offer its blobs to the seeds of its zone, and a seed take them.
func (n *node) openCopies() error {
	n.copies = copies.NewHost(n.host, n.copyingSeeds)
	n.onClose(n.copies.Close)
	if n.cfg.Seed {
		stop := copies.Serve(n.host, copies.Seed{Private: n.cfg.Seeds.Private != config.PrivateNone, InZone: n.mayBeInZone, Copy: n.copyBlob})
		n.onClose(func() error { stop(); return nil })
	}
	return nil
}

// copyingSeeds returns the seeds to which this node offers blobs by a protocol.
func (n *node) copyingSeeds(p protocol.ID) (ids []peer.ID) {
	if n.cfg.Seed || p == copies.PrivateProtocol && n.cfg.Seeds.Private == config.PrivateNone {
		return nil
	}
	for _, m := range n.seedsWith(p) {
		if m.Zone == n.zone.Name {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// mayBeInZone is also true of a host that is so new that gossip has not told its zone yet.
func (n *node) mayBeInZone(id peer.ID) bool {
	m, known := n.topology.Member(id)
	return !known || m.Zone == n.zone.Name
}

func (n *node) offerBlob(u exchange.Used) {
	n.copies.Offer(copies.Blob{Ref: registryRef(u.Origin), Digest: u.Digest, Size: u.Size, Private: u.Private, Manifest: u.Manifest})
}

// handOver lets the seeds finish their copies: a short-lived host may have the only one.
func (n *node) handOver(ctx context.Context) {
	if n.isComplete() && !n.restarting.Load() {
		ctx, cancel := context.WithTimeout(ctx, handOverTime)
		defer cancel()
		n.copies.Flush(ctx)
	}
}

// copyBlob brings a blob that a host has offered onto this seed's disk.
func (n *node) copyBlob(ctx context.Context, from peer.ID, b copies.Blob) error {
	if !n.awaitComplete(ctx) {
		return ctx.Err()
	}
	err := n.exchange.Copy(ctx, from, exchange.Used{Digest: b.Digest, Size: b.Size, Origin: originRef(b.Ref), Private: b.Private})
	if err != nil || !b.Manifest || b.Private {
		return err
	}
	return n.nameManifest(b)
}

// nameManifest notes the media type and repository of a copied manifest, so that the list of the
// cache shows its image.
func (n *node) nameManifest(b copies.Blob) error {
	stored, err := n.store.Get(b.Digest)
	if err != nil {
		return err
	}
	defer stored.Close()
	if b.Registry != "" {
		n.mirror.Name(b.Ref, b.Digest)
	}
	if stored.MediaType() != "" || stored.Size() > maxManifest {
		return nil
	}
	data, err := io.ReadAll(io.NewSectionReader(stored, 0, stored.Size()))
	if err != nil || !json.Valid(data) {
		return err
	}
	return n.store.Put(b.Digest, mirror.MediaTypeOf(nil, data), data)
}

// offeredManifests offers seeds the public manifests that the mirror uses. Those from this disk or
// straight from a registry do not pass the exchange. It implements mirror.Documents.
type offeredManifests struct {
	manifests
	copies *copies.Host
}

func (m offeredManifests) Get(d digest.Digest) (mediaType string, data []byte, ok bool) {
	if mediaType, data, ok = m.manifests.Get(d); ok {
		m.copies.Offer(copies.Blob{Digest: d, Size: int64(len(data)), Manifest: true})
	}
	return mediaType, data, ok
}

func (m offeredManifests) Put(d digest.Digest, mediaType string, data []byte) error {
	err := m.manifests.Put(d, mediaType, data)
	if err == nil {
		m.copies.Offer(copies.Blob{Digest: d, Size: int64(len(data)), Manifest: true})
	}
	return err
}
