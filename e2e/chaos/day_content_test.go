//go:build linux

package chaos

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// content is the bytes of a layer or file. They follow from the name, and take no memory.
type content struct {
	name string
	size int64
}

// giant is the smallest blob that has pieces of the largest size. Its digest is a constant,
// because computing it takes long.
var giant = content{name: "giant of one.test", size: 1024 * swarm.MaxPieceSize}

const giantDigest = "sha256:e3d0ab827fd7aa92a260a3f72c054d9d8903978923ff6777d2f88fa9612f49db"

// ReadAt implements io.ReaderAt for a content without an end: the key stream of AES-CTR.
func (c content) ReadAt(p []byte, off int64) (int, error) {
	key := sha256.Sum256([]byte(c.name))
	block, err := aes.NewCipher(key[:16])
	if err != nil {
		return 0, err
	}
	var counter, skipped [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], uint64(off/aes.BlockSize))
	stream := cipher.NewCTR(block, counter[:])
	stream.XORKeyStream(skipped[:], skipped[:off%aes.BlockSize])
	clear(p)
	stream.XORKeyStream(p, p)
	return len(p), nil
}

func (c content) reader() *io.SectionReader { return io.NewSectionReader(c, 0, c.size) }

func (c content) whole() span { return span{0, c.size} }

func (c content) bytes(s span) []byte {
	data := make([]byte, s.n)
	_, _ = c.ReadAt(data, s.off) // never fails: the key has a valid length
	return data
}

func (c content) digest() digest.Digest {
	d, _ := digest.FromReader(c.reader()) // never fails, as above
	return d
}

// span is n bytes of a content from off on.
type span struct{ off, n int64 }

// String returns the span as HTTP headers have it.
func (s span) String() string { return fmt.Sprintf("%d-%d", s.off, s.off+s.n-1) }

// check reads body to its end. It returns errWrong if the body ends cleanly and is not the span s.
func (c content) check(body io.Reader, s span) error {
	got := comparison{want: c, off: s.off}
	n, err := io.Copy(&got, body)
	if err != nil {
		return fmt.Errorf("after %d of %d bytes: %w", n, s.n, err)
	}
	if got.differs || n != s.n {
		return fmt.Errorf("%w with a clean end: %d bytes for %v of %s", errWrong, n, s, c.name)
	}
	return nil
}

// comparison compares what is written to it with a content, from off on.
type comparison struct {
	want    content
	off     int64
	differs bool
}

func (c *comparison) Write(p []byte) (int, error) {
	c.differs = c.differs || !bytes.Equal(p, c.want.bytes(span{c.off, int64(len(p))}))
	c.off += int64(len(p))
	return len(p), nil
}

// Only `make chaos` checks the digest of the giant blob.
func TestGiantHasLargestPiecesAndItsDigest(t *testing.T) {
	t.Parallel()
	if got := swarm.LayoutOf(giant.size).PieceSize; got != swarm.MaxPieceSize {
		t.Errorf("pieces have %d bytes, want %d", got, swarm.MaxPieceSize)
	}
	if os.Getenv("MESHD_CHAOS_TIME") == "" {
		return
	}
	if got := giant.digest(); got != giantDigest {
		t.Errorf("digest is %s, want %s", got, giantDigest)
	}
}
