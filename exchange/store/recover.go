package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/opencontainers/go-digest"
)

// recover fills s.entries from the directory and removes what a crash left half-done. Only
// Open calls it, before anybody else uses the store.
func (s *Store) recover() error {
	if err := s.emptyTrash(); err != nil {
		return err
	}
	if err := s.recoverPins(); err != nil {
		return err
	}
	index := s.readIndex()
	s.index.blobs = len(index)
	for _, a := range algorithms {
		if err := s.recoverBlobs(a, index); err != nil {
			return err
		}
		if err := s.recoverPartials(a); err != nil {
			return err
		}
	}
	s.recoverUses()
	s.removeOrphanedStates()
	s.migrate()
	for _, dir := range s.paths.dirs() {
		if err := s.disk.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	s.classifyPartials()
	s.shrink()
	s.continueMigration() // there may be room now
	return nil
}

// classifyPartials finds the oversized partials. It must run after the room of all blobs is known.
func (s *Store) classifyPartials() {
	disk, err := s.diskSpace()
	if err != nil {
		return
	}
	pinned := s.pinnedRoom()
	for _, e := range s.entries {
		if e.state == stateResumable {
			s.setClass(e, s.classify(e, disk, pinned))
		}
	}
}

func (s *Store) emptyTrash() error {
	list, err := readDir(s.paths.trash())
	if err != nil {
		return err
	}
	for _, f := range list {
		s.remove(filepath.Join(s.paths.trash(), f.Name()))
	}
	return nil
}

// readDir lists a directory. One that is missing, because the disk is full, counts as empty.
func readDir(dir string) ([]fs.DirEntry, error) {
	list, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return list, err
}

// regularFiles lists the regular files of a directory by name.
func regularFiles(dir string) (map[string]fs.DirEntry, error) {
	list, err := readDir(dir)
	out := make(map[string]fs.DirEntry, len(list))
	for _, f := range list {
		if f.Type().IsRegular() {
			out[f.Name()] = f
		}
	}
	return out, err
}

// recoverBlobs adds the complete blobs to s.entries. It reads the files only of those that are not
// in the index. It removes temporary files, and sidecars whose blob is missing. Files with other
// names do not belong to the store, so they stay.
func (s *Store) recoverBlobs(a digest.Algorithm, index map[digest.Digest]*indexed) error {
	dir := s.paths.blobs(a)
	files, err := regularFiles(dir)
	if err != nil {
		return err
	}
	for name, f := range files {
		base, isMeta := strings.CutSuffix(name, metaExt)
		d := digest.NewDigestFromEncoded(a, base)
		data, meta := files[base], files[base+metaExt]
		known, ok := index[d]
		switch {
		case strings.HasSuffix(name, tempExt):
			s.remove(filepath.Join(dir, name))
		case isMeta && data != nil: // its blob is handled under its own name
		case ok && meta != nil && known.External == isMeta && s.recoverIndexed(known):
		case isMeta && !s.recoverExternal(d, fileInfo(f)):
			s.remove(filepath.Join(dir, name))
		case !isMeta && checkDigest(d) == nil:
			s.recoverBlob(d, fileInfo(f), fileInfo(meta))
		}
	}
	return nil
}

// fileInfo describes a file of a directory. It returns nil if there is none, or not any more.
func fileInfo(f fs.DirEntry) fs.FileInfo {
	if f == nil {
		return nil
	}
	info, err := f.Info()
	if err != nil {
		return nil
	}
	return info
}

// maxHashAtOpen is the size of the largest blob that Open hashes if its sidecar is missing; larger
// ones are hashed by the first Get. Small blobs are checked at once because a power loss may have
// truncated a file that Put wrote, and Stat must not report such a blob. A file that Commit wrote
// has had the right size since Begin.
const maxHashAtOpen = 8 << 20

// recoverBlob adds a complete blob to s.entries. info describes its data file, and meta its
// sidecar; each is nil if there is none.
func (s *Store) recoverBlob(d digest.Digest, info, meta fs.FileInfo) {
	if info == nil {
		return
	}
	e := &entry{
		digest: d, state: stateComplete, used: info.ModTime(), public: hasPublicMark(meta),
		layout: pieceLayout{size: info.Size(), pieceSize: s.cfg.PieceSize(info.Size())},
	}
	if meta != nil {
		e.used, e.class = meta.ModTime(), classOfSidecar(meta.Mode())
	}
	if meta != nil && meta.Mode()&unsyncedMark != 0 {
		e.unconfirmed.Store(true)
		s.unsynced.add(e, 0)
	}
	e.stamped = e.used
	s.addEntry(e)
	s.count(e, e.layout.size)
	side, err := s.readSidecarHeader(d)
	switch {
	case err == nil && side.layout.size != info.Size():
		err = fmt.Errorf("%d bytes instead of %d: %w", info.Size(), side.layout.size, ErrCorrupt)
	case err == nil && s.acceptsPieceSize(side.layout):
		e.layout, e.mediaType = side.layout, side.text
	case info.Size() <= maxHashAtOpen:
		err = s.hashFile(e)
		s.forgetChecks(e)
	}
	if errors.Is(err, ErrCorrupt) {
		s.dropDamaged(e, err)
	}
}

// hashFile verifies a blob without a sidecar against its digest, and writes a sidecar for it.
func (s *Store) hashFile(e *entry) error {
	f, err := s.openData(e)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = s.loadChecks(e, f)
	return err
}

// recoverPartials adds to s.entries each partial blob that has both a data file and a journal, if
// the two fit together. It removes all other files in the directory of partials.
func (s *Store) recoverPartials(a digest.Algorithm) error {
	dir := s.paths.partials(a)
	files, err := regularFiles(dir)
	if err != nil {
		return err
	}
	kept := make(map[string]bool)
	for name, f := range files {
		d := digest.NewDigestFromEncoded(a, name)
		info, journal := fileInfo(f), fileInfo(files[name+journalExt])
		if info == nil || journal == nil || checkDigest(d) != nil || s.entries[d] != nil {
			continue
		}
		e := &entry{digest: d, state: stateResumable, used: journal.ModTime(), public: hasPublicMark(journal)}
		if !s.readJournaled(e, info.Size()) {
			continue
		}
		e.spared = e.layout.size - s.trimRecovered(e, info)
		s.addEntry(e)
		s.count(e, e.room())
		kept[name], kept[name+journalExt] = true, true
	}
	for name := range files {
		if !kept[name] {
			s.remove(filepath.Join(dir, name))
		}
	}
	return nil
}

// readJournaled sets the layout and the pieces of a partial's entry from its journal. It returns
// false if the journal does not fit a data file of size bytes.
func (s *Store) readJournaled(e *entry, size int64) bool {
	f, err := os.Open(s.paths.journal(e.digest))
	if err != nil {
		return false
	}
	defer f.Close()
	var records []record
	l, _, err := scanJournal(f, e.digest, func(r record) { records = append(records, r) })
	if err != nil || l.size != size {
		return false
	}
	e.layout = l
	for _, r := range records {
		e.journaled.add(r, l)
	}
	return true
}

// trimRecovered returns the room that a partial takes; info describes its data file. After a kill,
// or from an earlier version, that file still has the disk blocks of the whole blob.
func (s *Store) trimRecovered(e *entry, info fs.FileInfo) (room int64) {
	if bytesOnDisk(info) < e.journaled.bytes+e.layout.pieceSize {
		return e.journaled.bytes
	}
	data, err := s.disk.Open(s.paths.partial(e.digest), os.O_RDWR)
	if err != nil {
		return bytesOnDisk(info)
	}
	defer data.Close()
	return e.journaled.trim(data, e.layout)
}
