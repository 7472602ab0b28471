package store

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/opencontainers/go-digest"
)

// The external directory, Config.ExternalDir, belongs to another program. Nothing there says who
// may read a blob, and a private one must not be served to all who know its digest. The store
// therefore serves a blob from there only after Adopt, under the name that the caller has
// authorized. If the store has its own copy of a blob that is also in the external directory, it
// deletes its copy. Of an external blob the store has only the sidecar. Such a blob takes no room
// in the store, and leaves it when the other program deletes the file.

// externalMinAge is how old a file in the external directory must be before the store deletes its
// own copy of the same blob. The store waits because some programs, such as containerd with
// discard_unpacked_layers, delete layers once they are unpacked.
const externalMinAge = 10 * time.Minute

// Adopt makes a blob in the external directory a complete blob of the store, under the name d.
// It hashes all of it, about 1 s for each GB. The caller has checked that whoever asks for d
// may read it. ErrNotFound if the directory does not have the blob, or its content does not
// match d; ErrInUse while it is arriving.
func (s *Store) Adopt(d digest.Digest) (err error) {
	defer describe("adopt", d, &err)
	if err := checkDigest(d); err != nil {
		return err
	}
	if s.external == nil || IsFile(d) {
		return ErrNotFound
	}
	if err := s.startOp(); err != nil {
		return err
	}
	defer s.ops.Done()
	info, err := s.external.stat(d)
	if err != nil {
		return err
	}
	s.adoptMu.Lock()
	defer s.adoptMu.Unlock()
	e, err := s.addExternal(d, info.Size())
	if errors.Is(err, ErrComplete) {
		return nil
	} else if err != nil {
		return err
	}
	checks, err := s.hashFile(e)
	if err != nil {
		s.mu.Lock()
		delete(s.entries, d)
		s.mu.Unlock()
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrCorrupt) {
			return fmt.Errorf("%w: %w", ErrNotFound, err)
		}
		return err
	}
	s.markComplete(e, checks, 0)
	log.Infow("serving blob from the external directory", "blob", d, "bytes", info.Size())
	return nil
}

// addExternal adds an entry for a blob in the external directory. The caller has yet to hash the
// blob, and nobody else can use the entry until then. The errors are those of vacate.
func (s *Store) addExternal(d digest.Digest, size int64) (*entry, error) {
	l, err := newLayout(size, s.cfg.PieceSize(size))
	if err != nil {
		return nil, err
	}
	var out removal
	defer s.deleteFiles(&out)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.vacate(d, &out); err != nil {
		return nil, err
	}
	e := &entry{digest: d, layout: l, external: true}
	s.entries[d] = e
	return e, nil
}

// recoverExternal adds an external blob to s.entries when the store is opened; meta describes its
// sidecar. It returns false if the external file is gone or does not fit the sidecar.
func (s *Store) recoverExternal(d digest.Digest, meta fs.FileInfo) bool {
	if s.external == nil || meta == nil || checkDigest(d) != nil {
		return false
	}
	info, err := s.external.stat(d)
	if err != nil {
		return false
	}
	side, err := s.readSidecarHeader(d)
	if err != nil || side.layout.size != info.Size() || !s.acceptsPieceSize(side.layout) {
		return false
	}
	s.entries[d] = &entry{
		digest: d, layout: side.layout, mediaType: side.text, state: stateComplete, external: true,
		used: meta.ModTime(), stamped: meta.ModTime(),
	}
	return true
}

// syncExternal drops external blobs whose file is gone, and deletes the store's own copies of
// blobs that the external directory has had for externalMinAge.
func (s *Store) syncExternal() {
	if s.external == nil {
		return
	}
	there, err := s.external.list()
	if err != nil {
		log.Debugw("cannot list the external directory", "err", err)
		return
	}
	for _, e := range s.idleBlobs() {
		s.mu.Lock()
		external, pinned, size := e.external, s.isPinned(e.digest), e.layout.size
		s.mu.Unlock()
		if external == there[e.content()] {
			continue // as most are, so it costs no system call
		}
		info, err := s.external.stat(e.digest)
		switch {
		case external && errors.Is(err, ErrNotFound):
			s.dropDamaged(e, err)
		case external || err != nil || pinned || IsFile(e.digest) || info.Size() != size:
		case s.now().Sub(info.ModTime()) >= externalMinAge:
			s.dropOwnCopy(e)
		}
	}
}

// idleBlobs lists the complete blobs that nobody uses.
func (s *Store) idleBlobs() (out []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if e.state == stateComplete && e.idle() {
			out = append(out, e)
		}
	}
	return out
}

// dropOwnCopy deletes the store's own copy of a blob that is in the external directory too. From
// then on the store serves the external file, each piece of which is hashed when it is read. It
// does nothing if the blob is in use.
func (s *Store) dropOwnCopy(e *entry) {
	var out removal
	e.load.Lock()
	s.mu.Lock()
	if s.entries[e.digest] == e && e.idle() {
		e.checks, e.scrubbed = nil, time.Time{}
		e.external, e.inIndex = true, false
		s.bytes -= e.layout.size
		s.moveToTrash(s.paths.blob(e.digest), &out)
		log.Infow("blob is in the external directory, deleting own copy", "blob", e.digest, "bytes", e.layout.size)
	}
	s.mu.Unlock()
	e.load.Unlock()
	s.deleteFiles(&out)
}
