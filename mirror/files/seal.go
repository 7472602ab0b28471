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

// sealedRoot is the first root that this node was told for a file.
type sealedRoot struct {
	root store.Hash
	at   time.Time
}

// firstRoot returns the first root that this node was told for a file within sealTTL. If it was
// told none, it remembers and returns the given root.
func (f *Files) firstRoot(name digest.Digest, root store.Hash) store.Hash {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s, ok := f.seals.Get(name); ok && time.Since(s.at) < sealTTL {
		return s.root
	}
	f.seals.Add(name, sealedRoot{root: root, at: time.Now()})
	return root
}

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
	return f.sealRoot(ctx, file.Digest(), root)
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

// checkResume returns an error for the rest of a file that has just failed its check. The client may
// have the start of the wrong content, and no digest would tell it so.
func (f *Files) checkResume(name digest.Digest) error {
	if c, _ := f.conflicts.Get(name); time.Since(c.at) < conflictTTL {
		return clientError(exchange.ErrSealed)
	}
	return nil
}

// sealRoot tells the witnesses of a file its root, and returns exchange.ErrSealed if they know another
// one. It ignores witnesses that do not answer, so that the parts of a divided mesh still get files.
func (f *Files) sealRoot(ctx context.Context, name digest.Digest, root store.Hash) error {
	var others sync.WaitGroup
	var mu sync.Mutex
	split := false
	for _, id := range f.witnesses(name) {
		others.Go(func() {
			first, err := f.askWitness(ctx, id, name, root)
			if err != nil {
				log.Debugw("a node did not say which content it knows for a file", "peer", id, "blob", name, "err", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			split = split || first != root
		})
	}
	others.Wait()
	if split {
		log.Warnw("origin or a peer gave two contents for one version of a file", "blob", name)
		f.noteConflict(name)
		return exchange.ErrSealed
	}
	f.conflicts.Remove(name)
	return nil
}

// askWitness tells a witness, which may be this node, the root of a file. It returns the first
// root that the witness was told.
func (f *Files) askWitness(ctx context.Context, id peer.ID, name digest.Digest, root store.Hash) (store.Hash, error) {
	if id == f.mesh.Host.ID() {
		return f.firstRoot(name, root), nil
	}
	var a sealAnswer
	if err := f.ask(ctx, id, question{Seal: name, Root: hex.EncodeToString(root[:])}, &a); err != nil {
		return store.Hash{}, err
	}
	first, err := hex.DecodeString(a.Root)
	if err != nil || len(first) != len(root) {
		return store.Hash{}, errQuestion
	}
	return store.Hash(first), nil
}

// witnesses returns the nodes that remember the root of a file. These are the highest ranked by
// rendezvous hash, among this node and the connected members. In a large mesh each node is connected
// to other members, so only those count that all know.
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
