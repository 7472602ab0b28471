package hostimages

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
)

// containerd's database is a bbolt file of version 2. The library cannot open it, because containerd
// holds its lock. The file consists of pages, which form a B+tree for each bucket:
//
//	page            id u64 | kind u16 | elements u16 | further pages u32 | elements
//	branch element  offset of key u32 | length of key u32 | page of child u64
//	leaf element    flags u32 | offset of key u32 | length of key u32 | length of value u32
//	bucket (value)  root page u64 | sequence u64 | a leaf page, if the root page is 0
//	pages 0 and 1   magic u32 | version u32 | page size u32 | flags u32 | top bucket [16] | [16] |
//	                transaction u64 | FNV-1a of all before u64
//
// Offsets count from the element. The pages of a transaction do not change before the next one has
// been committed.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2
	headSize    = 16 // of a page, an element and a bucket
	metaSize    = 64
	branchPage  = 1
	leafPage    = 2
	bucketFlag  = 1

	maxDepth    = 16
	maxPageSize = 1 << 20   // with its further pages
	maxRead     = 128 << 20 // bytes of pages and keys of one snapshot
)

var (
	errFormat  = errors.New("unknown database format")
	errChanged = errors.New("database changed while it was read")
	order      = binary.NativeEndian
)

// snapshot reads one transaction of a database. After an error all buckets are empty, and done
// returns the error.
type snapshot struct {
	file        io.ReaderAt
	pageSize    int64
	transaction uint64
	top         item
	read        int64
	err         error
}

// item is what a key leads to. The zero item is an empty bucket and an empty value.
type item struct {
	value    []byte
	isBucket bool
}

// newSnapshot finds the latest transaction.
func newSnapshot(file io.ReaderAt) *snapshot {
	first := readMeta(file, 0)
	if first.err != nil {
		return first
	}
	if second := readMeta(file, first.pageSize); second.err != nil || second.transaction > first.transaction {
		return second
	}
	return first
}

func readMeta(file io.ReaderAt, off int64) *snapshot {
	b := make([]byte, metaSize)
	_, err := file.ReadAt(b, off+headSize)
	s := &snapshot{
		file: file, pageSize: int64(order.Uint32(b[8:])), top: item{b[16:32], true}, transaction: order.Uint64(b[48:]), err: err,
	}
	sum := fnv.New64a()
	_, _ = sum.Write(b[:56])
	known := order.Uint32(b) == boltMagic && order.Uint32(b[4:]) == boltVersion && s.pageSize >= headSize+metaSize
	if err == nil && (!known || order.Uint64(b[56:]) != sum.Sum64()) {
		s.err = errFormat
	}
	return s
}

// done returns nil if all that was read is right.
func (s *snapshot) done() error {
	if newSnapshot(s.file).transaction != s.transaction {
		return errChanged
	}
	return s.err
}

// require fails the snapshot unless ok, and reports whether it can still be read.
func (s *snapshot) require(ok bool) bool {
	if s.err == nil && (!ok || s.read > maxRead) {
		s.err = errFormat
	}
	return s.err == nil
}

// list returns the content of a bucket.
func (s *snapshot) list(bucket item) map[string]item {
	if !bucket.isBucket || !s.require(len(bucket.value) >= headSize) {
		return nil
	}
	page, items := bucket.value[headSize:], make(map[string]item)
	if root := order.Uint64(bucket.value); root != 0 {
		page = s.page(root)
	}
	s.collect(page, 0, items)
	return items
}

// page reads a page with its further pages.
func (s *snapshot) page(id uint64) []byte {
	head, off := make([]byte, headSize), int64(id)*s.pageSize
	_, s.err = s.file.ReadAt(head, off)
	pages := int64(order.Uint32(head[12:])) + 1
	if !s.require(order.Uint64(head) == id && pages <= maxPageSize/s.pageSize) {
		return nil
	}
	page := make([]byte, pages*s.pageSize)
	_, s.err = s.file.ReadAt(page, off)
	return page
}

// collect adds all that is in or below a page to items.
func (s *snapshot) collect(page []byte, depth int, items map[string]item) {
	s.read += int64(len(page))
	if !s.require(len(page) >= headSize && depth < maxDepth) {
		return
	}
	kind, count := order.Uint16(page[8:]), int(order.Uint16(page[10:]))
	s.require((kind == branchPage || kind == leafPage) && (count+1)*headSize <= len(page))
	for i := 1; i <= count && s.err == nil; i++ {
		e := page[i*headSize:]
		if kind == branchPage {
			s.collect(s.page(order.Uint64(e[8:])), depth+1, items)
			continue
		}
		key := int64(order.Uint32(e[4:]))
		value := key + int64(order.Uint32(e[8:]))
		end := value + int64(order.Uint32(e[12:]))
		if s.read += value - key; s.require(end <= int64(len(e))) {
			items[string(e[key:value])] = item{e[value:end], order.Uint32(e)&bucketFlag != 0}
		}
	}
}
