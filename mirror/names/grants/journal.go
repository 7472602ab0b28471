package grants

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meshd-project/meshd/mirror/internal/seal"
)

// The file is a sequence of frames. A frame has its length in four bytes, and then data that is
// encrypted with AES-GCM. The first frame is the header, and is overwritten in place. It has a random
// generation, and the offset up to which the file has to be intact. The other frames have rows. Each
// is valid only in its generation and at its offset. Numbers are big-endian.
const (
	format     = "meshd grants 1" // authenticated with each frame
	lengthSize = 4
	hashSize   = len(Hash{})
	unusedSize = 8 // between the times of a row and its last byte
	rowSize    = 3*hashSize + 8*timesPerEntry + unusedSize + 1
	// minGrowth is by how many bytes the file may always grow before it is written anew.
	minGrowth = 256 << 10
)

var errDamaged = errors.New("the file is damaged or outdated, or was written with another identity")

// row is an entry with its account.
type row struct {
	id, user, name Hash
	Entry          // in Unix nanoseconds, or 0
	proven         bool
}

// isDate reports whether the row only says when the file was written.
func (r row) isDate() bool { return r.id == contentID && r.name == dateKey }

// journal reads and writes the file. One goroutine at a time uses it.
type journal struct {
	storage Storage
	aead    cipher.AEAD
	clock   fileClock

	generation uint64
	size       int
	maxSize    int       // 0 until this run has written the file anew
	replaced   time.Time // when it did so
	date       time.Time // the same moment by j.clock
	unsynced   bool
	failing    bool
}

func newJournal(s Storage, key []byte) *journal {
	return &journal{storage: s, aead: seal.New(key), clock: newFileClock()}
}

// read returns the rows of the file, with the times of this run's clock. If that clock is behind
// the newest row, the rows keep the ages that they had at that row's date.
func (j *journal) read() (rows []row, err error) {
	data, err := j.storage.Read()
	if err != nil || data == nil {
		return nil, err
	}
	header, offset, ok := j.openFrame(data, 0)
	if !ok {
		return nil, errDamaged
	}
	j.generation = binary.BigEndian.Uint64(header)
	for ok {
		var plain []byte
		plain, offset, ok = j.openFrame(data, offset)
		for b := range slices.Chunk(plain, rowSize) {
			rows = append(rows, decodeRow(b))
		}
	}
	if uint64(offset) < binary.BigEndian.Uint64(header[8:]) {
		return nil, errDamaged
	}
	var newest time.Time
	for _, r := range rows {
		newest = later(newest, r.newest())
	}
	j.clock.resume(newest)
	date, now := j.clock.now(), time.Now()
	for i := range rows {
		rows[i].Entry = rows[i].moved(date, now)
	}
	return slices.DeleteFunc(rows, row.isDate), nil
}

// mayAppend is false if the file has to be written anew: it is from another run, it has doubled, or
// the clock was set.
func (j *journal) mayAppend() bool {
	return j.size < j.maxSize && j.clockStep().Abs() < time.Second
}

// clockStep returns how far the clock was set forward since the file was written anew.
func (j *journal) clockStep() time.Duration {
	return j.clock.now().Sub(j.date) - time.Since(j.replaced)
}

// needsNewDates reports whether the next run would get wrong ages from what this run has written.
func (j *journal) needsNewDates() bool {
	return j.maxSize > 0 && (j.clock.startedLate() || j.clockStep() >= time.Second)
}

// replace writes the file anew, and waits for the disk.
func (j *journal) replace(rows []row) error {
	j.generation = rand.Uint64()
	j.replaced = time.Now()
	j.date = j.clock.now()
	if j.clock.startedLate() { // if the next run starts late too, only this row shows that time has passed
		rows = append(rows, row{id: contentID, name: dateKey, Entry: Entry{Allowed: j.replaced}})
	}
	offset := len(j.header())
	body := j.frame(j.encode(rows), offset)
	j.size = offset + len(body)
	j.maxSize = 2*j.size + minGrowth
	j.unsynced = false
	if err := j.storage.Replace(append(j.header(), body...)); err != nil {
		return err
	}
	j.failing = false
	return nil
}

// append adds rows. If they have a refusal, it waits for the disk, and makes the header cover them.
func (j *journal) append(rows []row, refusal bool) error {
	frame := j.frame(j.encode(rows), j.size)
	err := j.storage.WriteAt(frame, j.size)
	j.size += len(frame)
	j.unsynced = true
	if err != nil || !refusal {
		return err
	}
	if err := j.sync(); err != nil { // the header must not reach the disk first
		return err
	}
	return errors.Join(j.storage.WriteAt(j.header(), 0), j.storage.Sync())
}

func (j *journal) sync() error {
	if !j.unsynced {
		return nil
	}
	j.unsynced = false
	return j.storage.Sync()
}

// discard empties the file after a write has failed, because it may lack a refusal.
func (j *journal) discard(cause error) {
	err := j.storage.Discard()
	switch {
	case j.failing:
	case err != nil:
		log.Errorw("cannot write or remove the grants file: delete it before the next start", "err", errors.Join(cause, err))
	default:
		log.Warnw("cannot save grants: until that works again, a restart ends access to private images in an outage", "err", cause)
	}
	j.failing = true
}

func (j *journal) header() []byte {
	plain := binary.BigEndian.AppendUint64(nil, j.generation)
	return j.frame(binary.BigEndian.AppendUint64(plain, uint64(j.size)), 0)
}

func (j *journal) frame(plain []byte, offset int) []byte {
	length := binary.BigEndian.AppendUint32(nil, uint32(len(plain)+j.aead.Overhead()))
	return j.aead.Seal(length, nil, plain, j.position(offset))
}

// openFrame returns the content of the frame at an offset, and where the valid data ends.
func (j *journal) openFrame(data []byte, offset int) (plain []byte, end int, ok bool) {
	start := offset + lengthSize
	if start > len(data) {
		return nil, offset, false
	}
	length := binary.BigEndian.Uint32(data[offset:])
	if int64(length) > int64(len(data)-start) {
		return nil, offset, false
	}
	end = start + int(length)
	plain, err := j.aead.Open(nil, nil, data[start:end], j.position(offset))
	if err != nil {
		return nil, offset, false
	}
	return plain, end, true
}

// position returns the data that ties a frame to its place.
func (j *journal) position(offset int) []byte {
	b := binary.BigEndian.AppendUint64([]byte(format), uint64(offset))
	if offset == 0 {
		return b
	}
	return binary.BigEndian.AppendUint64(b, j.generation)
}

// encode dates all rows of a file by the same reading of the clock, so they keep their order.
func (j *journal) encode(rows []row) []byte {
	b := make([]byte, 0, len(rows)*rowSize)
	for _, r := range rows {
		for _, h := range []Hash{r.id, r.user, r.name} {
			b = append(b, h[:]...)
		}
		e := r.moved(j.replaced, j.date)
		for _, at := range e.times() {
			var nanos int64
			if !at.IsZero() {
				nanos = at.UnixNano()
			}
			b = binary.BigEndian.AppendUint64(b, uint64(nanos))
		}
		b = append(b, make([]byte, unusedSize)...)
		b, _ = binary.Append(b, binary.BigEndian, r.proven) // a bool always encodes
	}
	return b
}

func decodeRow(b []byte) (r row) {
	for _, h := range []*Hash{&r.id, &r.user, &r.name} {
		*h = Hash(b)
		b = b[hashSize:]
	}
	for _, at := range r.times() {
		if nanos := int64(binary.BigEndian.Uint64(b)); nanos != 0 {
			*at = time.Unix(0, nanos)
		}
		b = b[8:]
	}
	r.proven = b[unusedSize] != 0
	return r
}
