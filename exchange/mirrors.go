package exchange

import (
	"sync/atomic"
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// A mirror may have a damaged layer, and that shows only when the last byte has come. So a node asks
// the registry before its mirrors
//   - for a blob that has proved wrong before,
//   - for a blob that a host without a mirror wants too,
//   - as a seed, for all blobs of a registry whose mirrors keep sending wrong ones.

const (
	mirrorNoteTime = time.Hour // how long each case counts
	maxMirrorNotes = 4096      // blobs that are remembered for each
)

// avoidsMirrors reports whether a pull asks the registry first. For the sake of other hosts it tries
// that only until the registry has failed it.
func (x *Exchange) avoidsMirrors(p *pull, registry string) bool {
	faults, _ := x.mirrorFaults.Get(registry)
	forOthers := isRecent(x.wantedWithoutMirror.Get(p.digest)) && x.cfg.HasMirror(registry) || x.cfg.Seed && faults.repeated()
	return forOthers && !p.mirrors.areNeeded() || isRecent(x.provedWrong.Get(p.digest))
}

// mirrorFaults is when the mirrors of a registry have sent the last two wrong blobs.
type mirrorFaults struct{ last, before time.Time }

// repeated reports whether a seed has to stop using these mirrors. Its hosts cannot tell it from a liar,
// and a third wrong blob would make them refuse it for a day.
func (f mirrorFaults) repeated() bool {
	return time.Since(f.last) < mirrorNoteTime && f.last.Sub(f.before) < mirrorNoteTime
}

// mirrorUse is what a pull knows about the host's mirrors. It is safe for concurrent use.
type mirrorUse struct {
	absent  atomic.Bool // a local client wants the blob from a registry for which the host has no mirror
	needed  atomic.Bool // the registry was asked first, and only a mirror has delivered
	suspect atomic.Bool // pieces have come from a mirror since the last discard
}

// noteClient notes whether the host has a mirror for the registry that a local client has named.
func (m *mirrorUse) noteClient(hasMirror bool) { m.absent.Store(!hasMirror) }

// noteResponse notes that a mirror has responded to q.
func (m *mirrorUse) noteResponse(q OriginRequest) {
	m.suspect.Store(true)
	if q.RegistryFirst {
		m.needed.Store(true)
	}
}

func (m *mirrorUse) areAbsent() bool { return m.absent.Load() }
func (m *mirrorUse) areNeeded() bool { return m.needed.Load() }

// maySupply reports whether the bytes for a client may come from a mirror.
func (m *mirrorUse) maySupply(w Want) bool {
	return !w.Origin.Zero() && !m.absent.Load() || m.suspect.Load()
}

// noteDiscard notes that all pieces are dropped, and reports whether some were from a mirror.
func (m *mirrorUse) noteDiscard() bool { return m.suspect.Swap(false) }

func isRecent(at time.Time, noted bool) bool { return noted && time.Since(at) < mirrorNoteTime }

// blameMirror is called when a pull's blob has proved wrong. A peer may have read it from a mirror that
// this host has too. blameMirror reports whether the next try has another source than this one, which
// has read from a mirror.
func (x *Exchange) blameMirror(p *pull) bool {
	before := isRecent(x.provedWrong.Get(p.digest))
	x.provedWrong.Add(p.digest, time.Now())
	read := p.mirrors.noteDiscard()
	if read {
		log.Warnw("a mirror may have sent wrong bytes, asking the registry first", "blob", p.digest, "origin", p.origins.repository())
	}
	if read && !before {
		registry := p.origins.responsible().Registry
		faults, _ := x.mirrorFaults.Get(registry)
		x.mirrorFaults.Add(registry, mirrorFaults{last: time.Now(), before: faults.last})
	}
	return read && !before
}

// withMirrorFlag sets NoMirror in a message that says that this node wants a blob.
func (x *Exchange) withMirrorFlag(msg swarm.Message) swarm.Message {
	switch m := msg.(type) {
	case swarm.Hello:
		m.NoMirror = m.Want && x.lacksMirror(m.Digest)
		return m
	case swarm.AskSeed: // a seed passes the flag of its hosts on to other seeds
		m.NoMirror = x.lacksMirror(m.Digest) || x.cfg.Seed && isRecent(x.wantedWithoutMirror.Get(m.Digest))
		return m
	}
	return msg
}

// lacksMirror reports whether a local client wants a blob from a registry for which this host has no
// mirror.
func (x *Exchange) lacksMirror(d digest.Digest) bool {
	p := x.pulls.get(d)
	return p != nil && p.mirrors.areAbsent()
}

// noteMirrorFlag remembers the blobs that hosts without a mirror want.
func (x *Exchange) noteMirrorFlag(msg swarm.Message) {
	switch m := msg.(type) {
	case swarm.Hello:
		if m.NoMirror {
			x.wantedWithoutMirror.Add(m.Digest, time.Now())
		}
	case swarm.AskSeed:
		if m.NoMirror {
			x.wantedWithoutMirror.Add(m.Digest, time.Now())
		}
	}
}
