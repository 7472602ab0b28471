package exchange

import (
	"context"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/opencontainers/go-digest"
)

// A mirror may have a damaged layer, and that shows only when the last byte has come. So a node asks
// the registry before its mirrors
//   - for a blob that has proved wrong before,
//   - as a seed, for a blob that only hosts without a mirror wait for,
//   - as a seed, for all blobs of a registry whose mirrors keep sending wrong ones.
//
// A node that does read from a mirror tells its neighbours, so that their clients wait for the digest check.

const (
	mirrorNoteTime = time.Hour // how long each of these cases is remembered
	maxMirrorNotes = 4096      // blobs that are remembered for each case
)

// mirrorNotes remembers these cases beyond the end of a pull. It is safe for concurrent use.
type mirrorNotes struct {
	seed      bool
	hasMirror func(registry string) bool
	pulls     *pulls

	provedWrong         recent[digest.Digest]
	wantedWithoutMirror recent[digest.Digest]
	faults              *lru.Cache[string, mirrorFaults] // by registry
}

func newMirrorNotes(cfg Config, pulls *pulls) *mirrorNotes {
	return &mirrorNotes{
		seed: cfg.Seed, hasMirror: cfg.HasMirror, pulls: pulls,
		provedWrong:         newRecent[digest.Digest](maxMirrorNotes, mirrorNoteTime),
		wantedWithoutMirror: newRecent[digest.Digest](maxMirrorNotes, mirrorNoteTime),
		faults:              lrucache.New[string, mirrorFaults](maxMirrorNotes),
	}
}

// openOrigin sends the request of a fetch to the registry and its mirrors, in the right order.
func (mn *mirrorNotes) openOrigin(ctx context.Context, origin Origin, p *pull, q OriginRequest, forRanges bool) (OriginBody, error) {
	faults, _ := mn.faults.Get(q.Ref.Registry)
	mirrorless := mn.readsForMirrorless(p, q.Ref.Registry)
	avoidsMirrors := mn.seed && faults.repeated() && !p.mirrors.areNeeded()
	q.RegistryFirst = q.RegistryFirst || avoidsMirrors || mn.provedWrong.has(p.digest)
	// A long range is probably part of a download. After a failure, any source will do.
	q.Sparse = forRanges && q.N <= swarm.MaxPieceSize && !p.origins.haveFailed()
	var keepRunning func() bool
	switch {
	case q.RegistryFirst || !mirrorless:
	case forRanges:
		q.RegistryFirst = true
	case !p.mirrors.areNeeded() && p.mirrors.registryFirst.Err() == nil:
		q.RegistryFirst = true
		ctx, keepRunning = p.mirrors.whileRegistryFirst(ctx)
	}
	body, err := origin.Blob(ctx, q)
	// Let the request finish even if a host with a mirror joins. A response without a range cannot
	// be resumed, and if the mirror has responded, a new request would get the same response.
	if keepRunning != nil && (!body.Ranged || body.FromMirror) {
		keepRunning()
	}
	if err != nil || !body.FromMirror {
		return body, err
	}
	if mirrorless && forRanges {
		_ = body.Close()
		return OriginBody{}, errRangeFromMirror
	}
	p.mirrors.noteResponse(q)
	return body, nil
}

// readsForMirrorless reports whether this seed has a mirror, but reads a blob for a host that has none.
func (mn *mirrorNotes) readsForMirrorless(p *pull, registry string) bool {
	return p.mirrors.ofClient() != hasMirror && mn.wantedWithoutMirror.has(p.digest) && mn.hasMirror(registry)
}

// errRangeFromMirror ends a seed's read of a range for a host without a mirror, if only the seed's
// mirror responds. A range has no digest, so damage to it would go unnoticed.
var errRangeFromMirror = &originError{swarm.OriginRefused, "only a mirror sends the range, and the host that wants it does not use mirrors"}

// mirrorFaults is when the mirrors of a registry have sent the last two wrong blobs.
type mirrorFaults struct{ last, before time.Time }

// repeated reports whether a seed has to stop using these mirrors. Its hosts cannot tell a seed
// with a bad mirror from a lying seed, and a third wrong blob would make them refuse the seed for a
// day.
func (f mirrorFaults) repeated() bool {
	return time.Since(f.last) < mirrorNoteTime && f.last.Sub(f.before) < mirrorNoteTime
}

// clientMirror says whether the host has a mirror for the registry that a local client has named.
type clientMirror int32

const (
	noClient clientMirror = iota
	hasMirror
	lacksMirror
)

// mirrorUse is what a pull knows about mirrors. It is safe for concurrent use.
type mirrorUse struct {
	client  atomic.Int32 // a clientMirror
	needed  atomic.Bool  // the registry was asked first, and only a mirror has delivered
	suspect atomic.Bool  // pieces have come from a mirror of this host since the last discard
	atPeer  atomic.Bool  // a neighbour reads from its mirror

	// registryFirst ends when a host with a mirror wants the whole blob. That host must not wait for a
	// slow registry, so the seed turns to its own mirror.
	registryFirst    context.Context
	endRegistryFirst context.CancelFunc
}

func newMirrorUse() *mirrorUse {
	m := &mirrorUse{}
	m.registryFirst, m.endRegistryFirst = context.WithCancel(context.Background())
	return m
}

// whileRegistryFirst returns a context for a request that is cancelled when m.registryFirst ends. After
// a call of keepRunning, the request ends only with ctx.
func (m *mirrorUse) whileRegistryFirst(ctx context.Context) (_ context.Context, keepRunning func() bool) {
	ctx, cancel := context.WithCancel(ctx)
	keepRunning = context.AfterFunc(m.registryFirst, cancel)
	context.AfterFunc(ctx, func() { keepRunning() })
	return ctx, keepRunning
}

func (m *mirrorUse) noteClient(has bool) {
	if has {
		m.client.Store(int32(hasMirror))
		m.endRegistryFirst()
	} else {
		m.client.Store(int32(lacksMirror))
	}
}

func (m *mirrorUse) ofClient() clientMirror { return clientMirror(m.client.Load()) }

// noteResponse notes that a mirror has responded to q.
func (m *mirrorUse) noteResponse(q OriginRequest) {
	m.suspect.Store(true)
	if q.RegistryFirst {
		m.needed.Store(true)
	}
}

// notePeer notes that a neighbour reads from its mirror, and whether it waits for the whole blob.
func (m *mirrorUse) notePeer(wantsWhole bool) {
	m.atPeer.Store(true)
	if wantsWhole {
		m.endRegistryFirst()
	}
}

func (m *mirrorUse) areNeeded() bool { return m.needed.Load() }

// areRead reports whether this node reads the blob from a mirror, or is about to.
func (m *mirrorUse) areRead() bool { return m.ofClient() == hasMirror || m.suspect.Load() }

// maySupply reports whether pieces may come from a mirror, of this host or of another.
func (m *mirrorUse) maySupply() bool { return m.areRead() || m.atPeer.Load() }

// noteDiscard notes that all pieces are dropped, and reports whether some were from a mirror of this host.
func (m *mirrorUse) noteDiscard() bool { return m.suspect.Swap(false) }

// blame is called when a pull's blob has proved wrong. The next attempt asks the registry first
// even if this node read from no mirror, because a peer may have read the blob from a mirror that
// this host uses too. blame reports whether this attempt read from a mirror and the next one will
// have another source.
func (mn *mirrorNotes) blame(p *pull) bool {
	before := mn.provedWrong.has(p.digest)
	mn.provedWrong.add(p.digest)
	read := p.mirrors.noteDiscard()
	if read {
		log.Warnw("a mirror may have sent wrong bytes, asking the registry first", "blob", p.digest, "origin", p.origins.repository())
	}
	if read && !before {
		registry := p.origins.responsible().Registry
		faults, _ := mn.faults.Get(registry)
		mn.faults.Add(registry, mirrorFaults{last: time.Now(), before: faults.last})
	}
	return read && !before
}

// withFlag sets Hello.Mirrored or AskSeed.NoMirror in a message to a peer.
func (mn *mirrorNotes) withFlag(msg swarm.Message) swarm.Message {
	switch m := msg.(type) {
	case swarm.Hello:
		p := mn.pulls.get(m.Digest)
		m.Mirrored = p != nil && p.mirrors.areRead()
		return m
	case swarm.AskSeed:
		if p := mn.pulls.get(m.Digest); p != nil && p.mirrors.ofClient() != noClient {
			m.NoMirror = p.mirrors.ofClient() == lacksMirror
		} else { // a seed passes the flag of its hosts on to other seeds
			m.NoMirror = mn.wantedWithoutMirror.has(m.Digest)
		}
		return m
	}
	return msg
}

// noteFlag remembers what a peer's message says about mirrors.
func (mn *mirrorNotes) noteFlag(msg swarm.Message) {
	switch m := msg.(type) {
	case swarm.Hello:
		if p := mn.pulls.get(m.Digest); p != nil && m.Mirrored {
			p.mirrors.notePeer(m.Want && !m.Leftovers)
		}
	case swarm.AskSeed:
		if m.NoMirror {
			mn.wantedWithoutMirror.add(m.Digest)
		}
	}
}
