package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// Journals and sidecars begin with a header. All numbers are little-endian:
//
//	magic [8] | size u64 | piece size u64 | length of text u16 | text | crc32c of all before u32
//
// It has its own checksum, so that Open needs to read only the header.
type header struct {
	layout pieceLayout
	text   string
}

const headerFixed = 8 + 8 + 8 + 2

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errHeader  = errors.New("unreadable header")
)

// append appends the encoded header to b, which is empty. magic has 8 bytes.
func (h header) append(b []byte, magic string) []byte {
	b = append(b, magic...)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.layout.size))
	b = binary.LittleEndian.AppendUint64(b, uint64(h.layout.pieceSize))
	b = binary.LittleEndian.AppendUint16(b, uint16(len(h.text)))
	b = append(b, h.text...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readHeader reads a header with one of the magics and a text of at most maxText bytes, and returns
// its length. It fails with errHeader if there is none, or with the error of r.
func readHeader(r io.Reader, maxText int, magics ...string) (h header, n int, err error) {
	b := make([]byte, headerFixed, headerFixed+maxText+4)
	if _, err := io.ReadFull(r, b); err != nil {
		return h, 0, headerError(err)
	}
	text := int(binary.LittleEndian.Uint16(b[24:]))
	if !slices.Contains(magics, string(b[:8])) || text > maxText {
		return h, 0, errHeader
	}
	end := headerFixed + text
	b = b[:end+4]
	if _, err := io.ReadFull(r, b[headerFixed:]); err != nil {
		return h, 0, headerError(err)
	}
	if crc32.Checksum(b[:end], castagnoli) != binary.LittleEndian.Uint32(b[end:]) {
		return h, 0, errHeader
	}
	h.text = string(b[headerFixed:end])
	h.layout, err = newLayout(int64(binary.LittleEndian.Uint64(b[8:])), int64(binary.LittleEndian.Uint64(b[16:])))
	if err != nil {
		return h, 0, fmt.Errorf("%w: %w", errHeader, err)
	}
	return h, len(b), nil
}

// headerError turns the error of reading a header into the one to report: errHeader if the file
// ended early, else err itself.
func headerError(err error) error {
	if endedEarly(err) {
		return errHeader
	}
	return err
}

func endedEarly(err error) bool { return err == io.EOF || err == io.ErrUnexpectedEOF }
