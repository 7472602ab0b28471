package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/opencontainers/go-digest"
)

var fuzzDigest = digest.FromString("x")

// fuzzJournal returns a journal with three records.
func fuzzJournal() []byte {
	b := journalHeader(fuzzDigest, pieceLayout{5*smallPieces + 1, smallPieces})
	for _, i := range []int{5, 0, 5} {
		b = record{piece: i, hash: Hash{byte(i)}, proof: proofOf(i)}.append(b)
	}
	return b
}

// seal writes the checksum of b[start:end] at offset to. It returns false if the offsets lie
// outside b. The fuzz tests use it because nearly all input that a fuzzer makes has a wrong
// checksum and would be refused before anything else is checked.
func seal(b []byte, to, start, end int) bool {
	if to < 0 || start < 0 || start > end || end > len(b) || to+4 > len(b) {
		return false
	}
	binary.LittleEndian.PutUint32(b[to:], crc32.Checksum(b[start:end], castagnoli))
	return true
}

// fixJournal returns a copy of a journal in which the checksums of the header and of all records
// are right.
func fixJournal(b []byte) []byte {
	b = bytes.Clone(b)
	if len(b) < headerFixed {
		return b
	}
	end := headerFixed + int(binary.LittleEndian.Uint16(b[24:]))
	if !seal(b, end, 0, min(end, len(b))) {
		return b
	}
	for at := end + 4; at+recordFixed <= len(b); {
		next := at + recordFixed + int(binary.LittleEndian.Uint16(b[at+8:]))
		if !seal(b, at, at+4, next) {
			break
		}
		at = next
	}
	return b
}

// fixSidecar returns a copy of a sidecar in which both checksums are right.
func fixSidecar(b []byte) []byte {
	b = bytes.Clone(b)
	if len(b) < headerFixed+sha256.Size {
		return b
	}
	end := headerFixed + int(binary.LittleEndian.Uint16(b[24:]))
	seal(b, end, 0, min(end, len(b)))
	sum := sha256.Sum256(b[:len(b)-sha256.Size])
	copy(b[len(b)-sha256.Size:], sum[:])
	return b
}

// Whatever bytes a journal has, the records read from it have valid piece numbers and lengths, and
// encoding them again gives the same bytes.
func FuzzJournal(f *testing.F) {
	whole := fuzzJournal()
	f.Add(whole, false)
	f.Add(whole[:len(whole)-1], false)
	f.Add(journalHeader(fuzzDigest, pieceLayout{0, 1}), false)
	f.Add([]byte(journalMagic), true)
	f.Fuzz(func(t *testing.T, b []byte, fix bool) {
		if fix {
			b = fixJournal(b)
		}
		var records []record
		l, good, err := scanJournal(bytes.NewReader(b), fuzzDigest, func(r record) { records = append(records, r) })
		if err != nil {
			if len(records) > 0 || good != 0 {
				t.Fatalf("records from a bad journal: %v", err)
			}
			return
		}
		again := journalHeader(fuzzDigest, l)
		for _, r := range records {
			if _, n := l.span(r.piece); n == 0 || len(r.proof) > MaxProof {
				t.Fatalf("record out of bounds: %+v", r)
			}
			again = r.append(again)
		}
		if bytes.HasPrefix(b, []byte(oldJournalMagic)) {
			copy(again, header{l, string(fuzzDigest)}.append(nil, oldJournalMagic))
		}
		if good > int64(len(b)) || !bytes.Equal(again, b[:good]) {
			t.Fatalf("the %d valid bytes of %d do not match their encoding", good, len(b))
		}
		if l.pieces() > MaxPieces {
			t.Fatalf("layout out of bounds: %+v", l)
		}
	})
}

// UnmarshalBinary accepts only what MarshalBinary writes: encoding the result again gives the same
// bytes.
func FuzzSidecar(f *testing.F) {
	for _, o := range []Outline{{2*smallPieces + 1, smallPieces, manifestType, []Hash{{1}, {2}, {3}}}, {PieceSize: 1}} {
		whole, err := o.MarshalBinary()
		if err != nil {
			f.Fatal(err)
		}
		f.Add(whole, false)
		f.Add(whole[:len(whole)-1], false)
		f.Add(append(whole, 0), false)
	}
	f.Add([]byte(sidecarMagic), true)
	f.Fuzz(func(t *testing.T, b []byte, fix bool) {
		if fix {
			b = fixSidecar(b)
		}
		h, n, herr := readHeader(bytes.NewReader(b), MaxMediaType, sidecarMagic)
		if herr == nil && (n > len(b) || len(h.text) > MaxMediaType || h.layout.pieces() > MaxPieces) {
			t.Fatalf("header out of bounds: %+v", h)
		}
		var o Outline
		if o.UnmarshalBinary(b) != nil {
			return
		}
		if herr != nil || h.layout != o.layout() || h.text != o.MediaType {
			t.Fatalf("header %+v, %v; whole %+v", h, herr, o)
		}
		if again, err := o.MarshalBinary(); err != nil || !bytes.Equal(again, b) {
			t.Fatalf("encoding again gives other bytes: %v", err)
		}
	})
}
