package files

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
)

// Witnesses is the number of nodes that remember the root of a file, which is a hash over all its
// pieces.
const Witnesses = 3

// Seal implements exchange.Config.Seal.
func (f *Files) Seal(ctx context.Context, file *store.Partial) error {
	right, decided := f.git.check(file.Digest(), io.NewSectionReader(file, 0, file.Size()))
	switch {
	case right:
		f.conflicts.Remove(file.Digest())
		return nil
	case decided:
		f.noteConflict(file.Digest())
		return exchange.ErrSealed
	}
	root, err := file.Root()
	if err != nil {
		return err
	}
	return f.sealRoot(ctx, file.Digest(), root, io.NewSectionReader(file, 0, file.Size()))
}

// conflict says that a file has come with another content than it should have.
type conflict struct {
	at       time.Time
	repeated bool // so it was not just one bad response
}

func (f *Files) noteConflict(name digest.Digest) {
	last, _ := f.conflicts.Get(name)
	f.conflicts.Add(name, conflict{time.Now(), time.Since(last.at) < conflictTTL})
}

// refuse makes checkConflict fail at once.
func (f *Files) refuse(name digest.Digest) { f.conflicts.Add(name, conflict{time.Now(), true}) }

// checkConflict returns an error for a file that has just proved to have two contents. Fetching it
// again would only load the origin.
func (f *Files) checkConflict(name digest.Digest) error {
	if c, _ := f.conflicts.Get(name); c.repeated && time.Since(c.at) < conflictTTL {
		return clientError(exchange.ErrSealed)
	}
	return nil
}

// checkResume returns an error if a client resumes a file that has just failed its check. The
// client may have the start of the wrong content, and has no digest by which it would notice.
func (f *Files) checkResume(name digest.Digest) error {
	if c, _ := f.conflicts.Get(name); time.Since(c.at) < conflictTTL {
		return clientError(exchange.ErrSealed)
	}
	return nil
}

// sealRoot tells the witnesses of a file its root. If they know another one, either content may be
// from a bad response, so the origin decides. sealRoot returns exchange.ErrSealed unless the origin
// confirms the stored bytes.
func (f *Files) sealRoot(ctx context.Context, name digest.Digest, root store.Hash, stored *io.SectionReader) error {
	f.roots.own.Remove(name)
	if others := f.otherRoots(ctx, name, root); len(others) > 0 {
		err := f.confirm(ctx, name, stored)
		if err != nil {
			log.Warnw("origin or a peer gave two contents for one version of a file", "blob", name, "err", err)
			f.noteConflict(name)
			return exchange.ErrSealed
		}
		log.Warnw("origin confirms a second content for one version of a file, replacing the first", "blob", name)
		for _, other := range others {
			f.disprove(ctx, name, other)
		}
		f.otherRoots(ctx, name, root) // now it is the first
	}
	f.roots.own.Add(name, root)
	f.conflicts.Remove(name)
	return nil
}

// unseal takes back the root that this node has sealed for a file, if there is one. It is called
// when the origin has sent other bytes than this node had.
func (f *Files) unseal(ctx context.Context, name digest.Digest) {
	if root, ok := f.roots.own.Peek(name); ok && f.roots.own.Remove(name) {
		f.disprove(ctx, name, root)
	}
}

// otherRoots tells the witnesses of a file its root, and returns the other roots that they know. It
// ignores witnesses that do not answer, so that the parts of a divided mesh still get files.
func (f *Files) otherRoots(ctx context.Context, name digest.Digest, root store.Hash) (others []store.Hash) {
	var asks sync.WaitGroup
	var mu sync.Mutex
	for _, id := range f.witnesses(name) {
		asks.Go(func() {
			first, err := f.askWitness(ctx, id, name, root)
			if err != nil {
				log.Debugw("a node did not say which content it knows for a file", "peer", id, "blob", name, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			if first != root && !slices.Contains(others, first) {
				others = append(others, first)
			}
		})
	}
	asks.Wait()
	return others
}

// disprove makes this node and the witnesses of a file forget a root. Witnesses of earlier releases
// do not know the question, so each node that asks them has to confirm the file itself.
func (f *Files) disprove(ctx context.Context, name digest.Digest, root store.Hash) {
	f.roots.disprove(name, root)
	q := question{Disprove: name, Root: hex.EncodeToString(root[:])}
	var asks sync.WaitGroup
	for _, id := range f.witnesses(name) {
		if id == f.mesh.Host.ID() {
			continue
		}
		asks.Go(func() {
			if err := f.ask(ctx, id, q, &struct{}{}); err != nil {
				log.Debugw("a node did not forget the wrong content of a file", "peer", id, "blob", name, "err", err)
			}
		})
	}
	asks.Wait()
}

// askWitness tells a witness, which may be this node, the root of a file. It returns the first
// root that the witness was told.
func (f *Files) askWitness(ctx context.Context, id peer.ID, name digest.Digest, root store.Hash) (store.Hash, error) {
	if id == f.mesh.Host.ID() {
		return f.roots.witness(name, root), nil
	}
	var a sealAnswer
	if err := f.ask(ctx, id, question{Seal: name, Root: hex.EncodeToString(root[:])}, &a); err != nil {
		return store.Hash{}, err
	}
	return parseRoot(a.Root)
}

// witnesses returns the nodes that remember the root of a file. These are the highest ranked by
// rendezvous hash, among this node and the connected members. In a large mesh, nodes are connected
// to different members, so only the members that all nodes know are ranked.
func (f *Files) witnesses(name digest.Digest) []peer.ID {
	all := []peer.ID{f.mesh.Host.ID()}
	if f.mesh.Members != nil {
		all = append(all, f.mesh.Members()...)
	}
	if f.mesh.KnownToAll != nil {
		if common := f.mesh.KnownToAll(); len(common) > 0 {
			all = common
		}
	}
	weight := func(id peer.ID) []byte {
		sum := sha256.Sum256([]byte(name.String() + "\x00" + string(id)))
		return sum[:]
	}
	slices.SortFunc(all, func(a, b peer.ID) int { return bytes.Compare(weight(a), weight(b)) })
	return all[:min(Witnesses, len(all))]
}
