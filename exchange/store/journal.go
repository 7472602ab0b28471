package store

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"io"
	"sync"

	"github.com/opencontainers/go-digest"
)

// A journal lists the pieces of a partial that have been written: a header with the digest, and
// records. All numbers are little-endian.
//
//	record  crc32c of the rest u32 | index u32 | length of proof u16 | hash [32] | proof
//
// The index has fromRangeBit set if the piece was written to a sparse partial.
// A record is appended after the data of its piece was written. If a piece has several records,
// the last one counts.
//
// Journals of earlier releases differ only in their magic. Some of those releases count a partial
// at the size of the whole blob, and would evict complete blobs for room that nothing takes. They
// do not know journalMagic, so they delete the partial instead.
const (
	journalMagic      = "meshd-j2"
	oldJournalMagic   = "meshd-j1"
	recordFixed       = 4 + 4 + 2 + 32
	maxJournalDigests = 256
	fromRangeBit      = 1 << 31
)

type record struct {
	piece     int
	hash      Hash
	proof     []byte
	at        int64 // its offset in the journal, once it is there
	fromRange bool  // see Partial.FromRanges
}

// journalHeader returns the encoded header of the journal of d.
func journalHeader(d digest.Digest, l pieceLayout) []byte {
	return header{l, string(d)}.append(nil, journalMagic)
}

// append appends the encoded record to b.
func (r record) append(b []byte) []byte {
	start := len(b)
	b = append(b, 0, 0, 0, 0)
	index := uint32(r.piece)
	if r.fromRange {
		index |= fromRangeBit
	}
	b = binary.LittleEndian.AppendUint32(b, index)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(r.proof)))
	b = append(b, r.hash[:]...)
	b = append(b, r.proof...)
	binary.LittleEndian.PutUint32(b[start:], crc32.Checksum(b[start+4:], castagnoli))
	return b
}

// scanJournal reads the journal of d and passes each valid record to visit. It returns the length
// of the valid part. What follows is a torn tail: records that were written only in part.
// scanJournal fails only on a bad header (errHeader) and on errors of r.
func scanJournal(r io.Reader, d digest.Digest, visit func(record)) (l pieceLayout, good int64, err error) {
	br := bufio.NewReaderSize(r, 64<<10)
	h, n, err := readHeader(br, maxJournalDigests, journalMagic, oldJournalMagic)
	if err != nil {
		return l, 0, err
	}
	if h.text != string(d) {
		return l, 0, errHeader
	}
	l, good = h.layout, int64(n)
	for {
		rec, ok, err := readRecord(br, l)
		if !ok {
			return l, good, err
		}
		rec.at = good
		visit(rec)
		good += int64(recordFixed + len(rec.proof))
	}
}

// readRecord reads the next record. ok is false if there is no valid one.
func readRecord(r io.Reader, l pieceLayout) (rec record, ok bool, err error) {
	var fixed [recordFixed]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return rec, false, ignoreTornTail(err)
	}
	index, n := binary.LittleEndian.Uint32(fixed[4:]), int(binary.LittleEndian.Uint16(fixed[8:]))
	fromRange := index&fromRangeBit != 0
	if index &^= fromRangeBit; int64(index) >= int64(l.pieces()) || n > MaxProof {
		return rec, false, nil
	}
	rec = record{piece: int(index), hash: Hash(fixed[10:]), proof: make([]byte, n), fromRange: fromRange}
	if _, err := io.ReadFull(r, rec.proof); err != nil {
		return rec, false, ignoreTornTail(err)
	}
	sum := crc32.Update(crc32.Checksum(fixed[4:], castagnoli), castagnoli, rec.proof)
	return rec, sum == binary.LittleEndian.Uint32(fixed[:]), nil
}

// verify hashes the piece of a record in a data file. It returns the checksums of its bytes, or
// ErrCorrupt if they do not match the record.
func (r record) verify(data io.ReaderAt, l pieceLayout) (checksums, error) {
	off, n := l.span(r.piece)
	sum, written := sha256.New(), checksums{}
	if err := copyRange(io.MultiWriter(sum, &written), data, off, n); err != nil {
		return checksums{}, asCorrupt(err)
	}
	if Hash(sum.Sum(nil)) != r.hash {
		return checksums{}, ErrCorrupt
	}
	return written, nil
}

// ignoreTornTail returns nil if err only says that the file ended early, else err itself.
func ignoreTornTail(err error) error {
	if endedEarly(err) {
		return nil
	}
	return err
}

// journal is an open journal file, to which records are appended.
type journal struct {
	f    file
	head int64 // bytes of the header

	mu  sync.Mutex
	end int64 // offset of the next record; moves only after a complete write
	buf []byte
}

// newJournal writes the header of a new journal.
func newJournal(f file, e *entry) (*journal, error) {
	b := journalHeader(e.digest, e.layout)
	if _, err := f.WriteAt(b, 0); err != nil {
		return nil, err
	}
	return &journal{f: f, head: int64(len(b)), end: int64(len(b))}, nil
}

// Append adds the record of a piece whose data has been written, and returns its offset. If Append
// fails, it leaves at most a part of the record at the end of the file, which the next Append
// overwrites.
func (j *journal) Append(r record) (at int64, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.buf = r.append(j.buf[:0])
	if _, err := j.f.WriteAt(j.buf, j.end); err != nil {
		return 0, err
	}
	at = j.end
	j.end += int64(len(j.buf))
	return at, nil
}

// Clear removes all records.
func (j *journal) Clear() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := j.f.Truncate(j.head); err != nil {
		return err
	}
	j.end = j.head
	return nil
}
