package dataport

import "encoding/binary"

// Sizes of a record of TLS 1.3, in bytes.
const (
	recordHeader   = 5                     // ends with the length of the rest
	recordOverhead = recordHeader + 1 + 16 // with the content type and the authentication tag
	recordPayload  = 16 << 10              // at most
	// maxRecord is more than the length of a record, and than readBufferSize.
	maxRecord = 17 << 10
)

// encryptedSize returns the least number of bytes that TLS needs to send n bytes.
func encryptedSize(n int) int {
	records := (n + recordPayload - 1) / recordPayload
	return n + records*recordOverhead
}

// record follows the TLS records of a connection, and says how much of the current one has passed.
// crypto/tls does not tell how many bytes it holds.
type record struct {
	header [recordHeader]byte
	got    int // bytes, with the header
}

// advance takes the next bytes of the connection.
func (r *record) advance(p []byte) {
	for len(p) > 0 {
		n := min(len(p), r.missing())
		if r.got < recordHeader {
			copy(r.header[r.got:], p[:n])
		}
		r.got += n
		p = p[n:]
		if r.missing() == 0 {
			r.got = 0
		}
	}
}

// missing returns how many bytes the record lacks. While the header is incomplete, it returns only
// what the header lacks.
func (r *record) missing() int {
	if r.got < recordHeader {
		return recordHeader - r.got
	}
	return recordHeader + int(binary.BigEndian.Uint16(r.header[3:])) - r.got
}
