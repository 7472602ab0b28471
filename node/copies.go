package node

import (
	"context"
	"encoding/json"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/wire"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/node/backend"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/seed/copies"
)

// openCopies makes a host offer its blobs to the seeds of its zone, and a seed take them.
func openCopies(cfg *config.Config, m *mesh, take copier, c *closers) *copies.Host {
	offers := copies.NewHost(m.host, m.copyingSeeds)
	c.add(offers.Close)
	if cfg.Seed {
		c.addStop(copies.Serve(m.host, copies.Seed{Private: cfg.Seeds.Private != config.PrivateNone, InZone: m.mayBeInZone, Copy: take.copyBlob}))
	}
	return offers
}

// copyingSeeds returns the seeds to which this node offers blobs with the protocol p.
func (m *mesh) copyingSeeds(p protocol.ID) (ids []peer.ID) {
	if m.cfg.Seed || p == copies.PrivateProtocol && m.cfg.Seeds.Private == config.PrivateNone {
		return nil
	}
	for _, seed := range m.seeds.with(p) {
		mayHave := p != copies.PrivateProtocol || m.trustedSeeds.has(seed.ID)
		if mayHave && seed.Zone == m.zone.Name {
			ids = append(ids, seed.ID)
		}
	}
	return ids
}

// copier takes the blobs that hosts offer to this seed.
type copier struct {
	exchange     *exchange.Exchange
	store        *store.Store
	names        *names.Resolver
	attestations *copies.Attestations
}

// copyBlob brings a blob onto this seed's disk.
func (c copier) copyBlob(ctx context.Context, from peer.ID, b copies.Blob) error {
	name := backend.Name(b.Ref, b.Digest) // without a name, Copy refuses the blob
	// A copied manifest counts as pulled and not as a copy, because layers that were pulled are of
	// no use without it.
	if !b.Manifest || b.Size > backend.MaxManifest {
		defer c.store.ExpectCopy(name)()
	}
	err := c.exchange.Copy(ctx, from, exchange.Used{Digest: b.Digest, Size: b.Size, Origin: wire.OriginOf(b.Ref), Private: b.Private})
	if err != nil || !b.Manifest || b.Private && !c.names.Vouches(b.Ref) {
		return err
	}
	return c.noteManifest(b, name)
}

// noteManifest queues the attestations of a copied manifest. For a public manifest it also notes the
// media type and repository, so that the list of the cache shows its image.
func (c copier) noteManifest(b copies.Blob, name digest.Digest) error {
	stored, err := c.store.Get(name)
	if err != nil {
		return err
	}
	defer stored.Close()
	if !b.Private {
		c.names.Label(b.Ref, b.Digest)
	}
	if stored.Size() > backend.MaxManifest {
		return nil
	}
	data, err := io.ReadAll(io.NewSectionReader(stored, 0, stored.Size()))
	if err != nil || !json.Valid(data) {
		return err
	}
	if c.names.Listed(b.Ref) {
		c.attestations.Copied(b, data)
	}
	if b.Private || stored.MediaType() != "" {
		return nil
	}
	return c.store.Put(name, oci.MediaTypeOf("", data), data)
}
