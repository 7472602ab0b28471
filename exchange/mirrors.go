package exchange

import (
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/opencontainers/go-digest"
)

// A mirror may have a damaged layer, and that shows only when the last byte has come. So a node reads a
// blob from the registry instead of its mirrors in two cases: a mirror has sent that blob wrong before,
// or a host that has no mirror waits for the same pieces.

const (
	mirrorNoteTime = time.Hour // how long either case counts
	maxMirrorNotes = 4096      // blobs that are remembered for each
)

// avoidsMirrors reports whether a blob is read from the registry first.
func (x *Exchange) avoidsMirrors(d digest.Digest, registry string) bool {
	return isRecent(x.damagedAtMirror.Get(d)) || isRecent(x.wantedWithoutMirror.Get(d)) && x.cfg.HasMirror(registry)
}

func isRecent(at time.Time, noted bool) bool { return noted && time.Since(at) < mirrorNoteTime }

// blameMirror is called when a pull's blob has proved wrong. It reports whether the next try has another
// source, because this one has read from a mirror.
func (x *Exchange) blameMirror(p *pull) bool {
	before := isRecent(x.damagedAtMirror.Get(p.digest))
	read := p.readMirror.Swap(false)
	if read {
		log.Warnw("a mirror may have sent wrong bytes, asking the registry first", "blob", p.digest, "origin", p.origins.repository())
		x.damagedAtMirror.Add(p.digest, time.Now())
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
	return p != nil && p.lacksMirror.Load()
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
