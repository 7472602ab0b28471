package store

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/opencontainers/go-digest"
)

// The index file lists the complete blobs, so that Open needs to read only the names in blobs/.
// Reading a sidecar for each blob takes minutes on a slow disk. Open does not trust the index about
// which blobs exist: it reads the sidecars of blobs that the index lacks, and ignores listed blobs
// that are gone. It does trust the sizes, because the content of a blob never changes.
//
// The first line is the SHA-256 of all others, which are a JSON array.

const (
	// saveIndexEvery is how often Run looks whether the index file needs an update. After a crash,
	// Open reads the sidecars of the blobs that are newer than the file.
	saveIndexEvery = 10 * time.Minute
	// The file is written whole. So Run waits until one blob in indexShare has changed, the
	// useLog has more records than the file has blobs, or the file is indexMaxAge old.
	indexShare  = 10
	indexMaxAge = 12 * time.Hour
	// writtenBackAfter is how long the kernel may take to write a file to disk that nobody syncs. The
	// index leaves out younger blobs, because a power loss may cut them short.
	writtenBackAfter = time.Minute
	maxIndexFile     = 1 << 30
)

var errIndex = errors.New("damaged index")

// indexed is what the index file says about a complete blob.
type indexed struct {
	Digest    digest.Digest `json:"digest"`
	Size      int64         `json:"size"`
	PieceSize int64         `json:"piece_size"`
	MediaType string        `json:"media_type,omitempty"`
	External  bool          `json:"external,omitempty"`
	Copied    bool          `json:"copied,omitempty"`
	Public    bool          `json:"public,omitempty"`
	Used      time.Time     `json:"used"`
	Scrubbed  time.Time     `json:"scrubbed,omitzero"`
}

// indexHead is the length of the first line of the index file, with its newline.
const indexHead = 2*sha256.Size + 1

// encodeIndex returns the content of the index file. It may be large, so it is not copied.
func encodeIndex(list []indexed) ([]byte, error) {
	text := bytes.NewBuffer(make([]byte, indexHead, indexHead+200*(len(list)+1)))
	enc := json.NewEncoder(text)
	text.WriteByte('[')
	for i := range list {
		if i > 0 {
			text.WriteByte(',')
		}
		if err := enc.Encode(&list[i]); err != nil {
			return nil, err
		}
	}
	text.WriteByte(']')
	return setChecksum(text.Bytes()), nil
}

// setChecksum fills in the first line of an index file.
func setChecksum(file []byte) []byte {
	sum := sha256.Sum256(file[indexHead:])
	copy(file, hex.EncodeToString(sum[:])+"\n")
	return file
}

// parseIndex reads what encodeIndex wrote, and refuses anything else.
func parseIndex(raw []byte) ([]indexed, error) {
	head, text, _ := bytes.Cut(raw, []byte("\n"))
	if sum := sha256.Sum256(text); string(head) != hex.EncodeToString(sum[:]) {
		return nil, errIndex
	}
	list := make([]indexed, 0, bytes.Count(text, []byte(`"digest"`)))
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, errIndex
	}
	for _, b := range list {
		if _, err := newLayout(b.Size, b.PieceSize); err != nil || checkDigest(b.Digest) != nil {
			return nil, errIndex
		}
	}
	return list, nil
}

// readIndex reads the index file by digest. Without a usable file the result is empty: Open
// then reads all sidecars.
func (s *Store) readIndex() map[digest.Digest]*indexed {
	list, err := readIndexFile(s.paths.index())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("cannot use the index of the store, reading all blobs", "err", err)
	}
	out := make(map[digest.Digest]*indexed, len(list))
	for i := range list {
		out[list[i].Digest] = &list[i]
	}
	return out
}

func readIndexFile(name string) ([]indexed, error) {
	if info, err := os.Stat(name); err == nil && info.Size() > maxIndexFile {
		return nil, errIndex
	}
	raw, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return parseIndex(raw)
}

// indexFile is what the store knows about the index file.
type indexFile struct {
	blobs   int       // that it lists
	written time.Time // zero: before Open
	failed  bool      // the last write has failed
}

// indexReason says what makes saveIndex write the file.
type indexReason bool

const (
	anyChange   indexReason = true
	manyChanges indexReason = false // see indexShare
)

// saveIndex updates the index file. If that fails, the old file stays valid.
func (s *Store) saveIndex(reason indexReason) {
	s.indexMu.Lock()
	defer s.indexMu.Unlock()
	changes, now := s.countIndexChanges(), s.now()
	old := now.Sub(cmp.Or(s.index.written, s.openedAt)) >= indexMaxAge || s.uses.len() > s.index.blobs
	due := changes > 0 && (reason == anyChange || old || changes*indexShare >= s.index.blobs)
	if !due && !s.index.failed {
		return
	}
	s.uses.needed.Store(true)
	list := s.listForIndex()
	text, err := encodeIndex(list)
	if err == nil {
		err = s.replaceFile(s.paths.index(), text, true)
	}
	if err != nil {
		log.Warnw("saving the index of the store failed, the next start may be slow", "err", err)
	} else {
		s.uses.restart(s.usesSinceIndex)
	}
	s.index = indexFile{blobs: len(list), written: now, failed: err != nil}
}

// belongsInIndex reports whether an entry is a blob that a power loss cannot cut short any more.
// Store.mu must be held.
func (s *Store) belongsInIndex(e *entry, now time.Time) bool {
	_, unsynced := s.unsynced.entries[e]
	return e.state == stateComplete && !unsynced && now.Sub(e.completed) >= writtenBackAfter
}

// countIndexChanges returns about how many blobs the index file lacks, describes wrongly, or lists
// although they are gone. Store.indexMu must be held.
func (s *Store) countIndexChanges() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, changed, same := s.now(), 0, 0
	for _, e := range s.entries {
		if e.inIndex {
			same++
		} else if s.belongsInIndex(e, now) {
			changed++
		}
	}
	return max(changed, s.index.blobs-same)
}

// listForIndex returns the content of the next index file, and marks its blobs as listed.
func (s *Store) listForIndex() []indexed {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, list := s.now(), make([]indexed, 0, len(s.entries))
	for _, e := range s.entries {
		if e.inIndex = s.belongsInIndex(e, now); e.inIndex {
			list = append(list, indexed{
				Digest: e.digest, Size: e.layout.size, PieceSize: e.layout.pieceSize, MediaType: e.mediaType,
				External: e.external, Copied: e.class == classCopied, Public: e.public,
				Used: e.used.UTC(), Scrubbed: e.scrubbed.UTC().Truncate(time.Second),
			})
		}
	}
	return list
}

// recoverIndexed adds a complete blob that the index lists. It returns false if the record cannot
// be used with this Config.
func (s *Store) recoverIndexed(b *indexed) bool {
	l := pieceLayout{b.Size, b.PieceSize}
	if !s.acceptsPieceSize(l) || b.External && s.external == nil {
		return false
	}
	e := &entry{
		digest: b.Digest, layout: l, mediaType: b.MediaType, state: stateComplete, external: b.External,
		inIndex: true, used: b.Used, stamped: b.Used, public: b.Public,
	}
	if b.Copied && !b.External {
		e.class = classCopied
	}
	if !b.Scrubbed.After(s.now()) { // else the clock was wrong
		e.scrubbed = b.Scrubbed
	}
	s.addEntry(e)
	if !b.External {
		s.count(e, b.Size)
	}
	return true
}
