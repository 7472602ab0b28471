package wire

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"regexp"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/blobid"
	"github.com/meshd-project/meshd/internal/codec"
)

// appendFrame appends what was written to dst as a frame.
func appendFrame(c *codec.Codec, dst []byte) ([]byte, error) {
	b, err := c.Written()
	if err == nil && len(b) > MaxFrame {
		err = fmt.Errorf("%w: %d bytes", ErrMalformed, len(b))
	}
	if err != nil {
		return dst, fmt.Errorf("encode frame: %w", err)
	}
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...), nil
}

// size codes the size of a blob, -1 while it is unknown.
func size(c *codec.Codec, v *int64) {
	n := *v + 1
	codec.Number(c, &n, swarm.MaxBlobSize+1)
	*v = n - 1
}

func zone(c *codec.Codec, z *string) {
	if codec.Text(c, z, MaxZone); !validZone(*z) {
		c.Fail("zone %q", *z)
	}
}

func peer(c *codec.Codec, id *swarm.PeerID) {
	if codec.Text(c, id, MaxPeerID); *id == "" {
		c.Fail("no peer id")
	}
}

func origin(c *codec.Codec, o *swarm.OriginRef) {
	codec.Text(c, &o.Registry, MaxName)
	codec.Text(c, &o.Repository, MaxName)
	if !ValidOrigin(*o) {
		c.Fail("origin %q %q", o.Registry, o.Repository)
	}
}

// Names returns the name of the blob with an id (blobid.Of), or "" if this node does not know it. A
// nil Names knows no name.
type Names func(id digest.Digest) digest.Digest

// blob codes a blob by its id. It reads the id as the blob's name, if that is known.
func (known Names) blob(c *codec.Codec, d *digest.Digest) {
	id := blobid.Of(*d)
	c.Digest(&id, digest.SHA256)
	*d = id
	if known != nil && c.Err() == nil {
		*d = cmp.Or(known(id), id)
	}
}

const maxBlobName = 256 // bytes

var blobNameForm = regexp.MustCompile(`^sha(256|512):[0-9a-f]{64,}$`)

// blobName codes a blob by its name, for a seed that is to read it.
func blobName(c *codec.Codec, name *digest.Digest) {
	codec.Text(c, name, maxBlobName)
	if !blobNameForm.MatchString(string(*name)) {
		c.Fail("blob name %q", *name)
	}
}

func units(c *codec.Codec, v *[]swarm.Units) {
	codec.List(c, v, MaxUnits, 2, func(u *swarm.Units) { unit(c, u) })
}

func unit(c *codec.Codec, u *swarm.Units) {
	codec.Number(c, &u.First, maxUnit)
	codec.Number(c, &u.Count, maxUnit)
	if u.Count < 1 || u.First+u.Count > maxUnit {
		c.Fail("units %d+%d", u.First, u.Count)
	}
}

// Forms of a bitmap.
const (
	bitmapEmpty byte = iota
	bitmapFull
	bitmapRaw
)

// have codes which pieces a node has of a blob of size bytes: nothing while the size is unknown.
func have(c *codec.Codec, v *swarm.Bitmap, size int64) {
	n := swarm.LayoutOf(size).Pieces()
	// a bitmap of length 0 means that the sender has not begun to store the blob
	if !c.Reading() && v.Len() > 0 && v.Len() != n {
		c.Fail("bitmap of %d pieces for %d bytes", v.Len(), size)
	}
	if size < 0 || c.Err() != nil {
		return
	}
	form := bitmapRaw
	switch {
	case v.Count() == 0:
		form = bitmapEmpty
	case v.Full():
		form = bitmapFull
	}
	codec.Between(c, "bitmap form", &form, bitmapEmpty, bitmapRaw)
	switch {
	case !c.Reading() && form == bitmapRaw:
		c.Raw(v.Bytes())
	case !c.Reading():
	case form == bitmapEmpty:
		*v = swarm.NewBitmap(n)
	case form == bitmapFull:
		if *v = swarm.FullBitmap(n); n == 0 {
			c.Fail("full bitmap of no pieces")
		}
	default:
		raw := make([]byte, (n+7)/8)
		c.Raw(raw)
		*v = swarm.BitmapFromBytes(n, raw)
		if k := v.Count(); k == 0 || k == n || n%8 != 0 && raw[len(raw)-1]>>(n%8) != 0 {
			c.Fail("bitmap of %d pieces", n)
		}
	}
}
