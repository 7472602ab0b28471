package netsim

import (
	"slices"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/netsim/vnet"
)

// disk is what a node has stored of a blob.
type disk struct {
	have        swarm.Bitmap
	count       int
	attesters   []int32 // by piece: the node that signed its hash; -1: the piece was on the disk at the start
	wrongPieces swarm.Bitmap
	wrongCount  int
	whole       bool       // the blob is complete and has passed its check
	introduceAt swarm.Time // see introduceBlob
}

func newDisk(pieces int) disk {
	return disk{have: swarm.NewBitmap(pieces), attesters: make([]int32, pieces)}
}

// store records that piece i is on the disk. by is the node that signed its hash; bad says that
// the content is wrong.
func (d *disk) store(i swarm.PieceIndex, by int32, bad bool) {
	if d.have.Has(i) {
		return
	}
	d.have.Set(i)
	d.count++
	d.attesters[i] = by
	if bad {
		if d.wrongPieces.Len() == 0 {
			d.wrongPieces = swarm.NewBitmap(d.have.Len())
		}
		d.wrongPieces.Set(i)
		d.wrongCount++
	}
}

func (d *disk) complete() bool { return d.count == d.have.Len() }

// introduceBlobOf calls introduceBlob for a message that may be the first about its blob.
func (h *host) introduceBlobOf(m swarm.Message) {
	switch m := m.(type) {
	case swarm.Hello:
		h.introduceBlob(h.blobIndex(m.Digest))
	case swarm.Join:
		h.introduceBlob(h.blobIndex(m.Digest))
	case swarm.Claim:
		h.introduceBlob(h.blobIndex(m.Digest))
	case swarm.Insist:
		h.introduceBlob(h.blobIndex(m.Digest))
	case swarm.AskSeed:
		h.introduceBlob(h.blobIndex(m.Digest))
	}
}

// introduceBlob tells the core that a blob is on the disk, because the core forgets blobs that
// nobody asks for. The daemon does so whenever a peer asks. The simulator does it at most once a
// second, to run faster.
func (h *host) introduceBlob(b int32) {
	p, l := &h.pulls[b], &h.w.layers.list[b]
	if p.whole && h.now >= p.introduceAt {
		p.introduceAt = h.now.Add(time.Second)
		h.step(swarm.Held{Digest: l.digest, Size: l.layout.Size, Have: p.have.Clone()})
	}
}

// openBlob makes room for a blob in the store.
func (h *host) openBlob(b int32) {
	p := &h.pulls[b]
	if p.opened || p.opening {
		return
	}
	p.opening = true
	h.scheduleLocal(time.Duration(h.w.Topo.Scenario.Delays.Open), vnet.Event{Kind: vnet.EventStoreOpened, Blob: b})
}

func (h *host) handleOpened(b int32) {
	p := &h.pulls[b]
	p.opened, p.opening = true, false
	l := &h.w.layers.list[b]
	h.step(swarm.Held{Digest: l.digest, Size: l.layout.Size, Have: p.have.Clone()})
	early := p.earlyEvents
	p.earlyEvents = nil
	for i := range early {
		h.handleOrigin(&early[i])
	}
	h.advanceReader(b)
}

func (h *host) storePiece(b int32, i swarm.PieceIndex, by int32, bad bool) {
	p := &h.pulls[b]
	if !p.have.Has(i) {
		h.counts.Pieces++
	}
	p.store(i, by, bad)
	p.begun = slices.DeleteFunc(p.begun, func(a begunPiece) bool { return a.piece == i })
}

// handleVerified is called at the end of the check of a whole blob, and tells the core the
// outcome. The check fails if a piece is wrong, except at a host that forges pieces itself.
func (h *host) handleVerified(b int32) {
	p := &h.pulls[b]
	d := h.w.layers.list[b].digest
	if p.wrongCount > 0 && h.w.Topo.Nodes[h.id].Lie != vnet.LieForge {
		h.step(swarm.VerifyFailed{Digest: d})
		return
	}
	p.verifiedAt, p.whole = h.now, true
	if p.firstByte == vnet.Never {
		p.firstByte = h.now
	}
	if h.w.Topo.Nodes[h.id].Lie == vnet.Honest {
		h.counts.WrongBytes += int64(p.wrongCount) * h.w.layers.list[b].layout.PieceSize
	}
	h.step(swarm.Verified{Digest: d})
	if p.wanted {
		h.step(swarm.ReadClosed{Digest: d, Reader: readerID})
		h.endLayer(b)
	}
}

// discardBlob deletes a blob that failed the check.
func (h *host) discardBlob(b int32) {
	p := &h.pulls[b]
	h.counts.Pieces -= int64(p.count)
	p.disk, p.prefix, p.begun = newDisk(p.have.Len()), 0, nil
}

func (h *host) handleGiveUp(b int32, why swarm.GiveUpReason) {
	p := &h.pulls[b]
	p.opened, p.giveUpReason = false, why
	if p.wanted && !p.ended {
		if wait := h.w.Topo.Scenario.Pull.Retry; wait > 0 {
			h.scheduleLocal(time.Duration(wait), vnet.Event{Kind: vnet.EventPullAgain, Blob: b})
			return
		}
		h.client.failed = true
		h.endLayer(b)
	}
}
