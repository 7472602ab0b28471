// Package codec encodes and decodes messages in binary. One function lists the fields of a
// message: each call there either appends the value that it gets, or sets it to what it reads. So
// the layout and the limits of a message are written down once.
//
//	number  = uvarint in its shortest form
//	string  = number of bytes, bytes
//	list    = number of elements, elements
//	digest  = 1 byte algorithm, raw hash
//	flags   = 1 byte, unknown bits are refused
//
// A decoder refuses whatever an encoder reports as an error, so every message has exactly one
// encoding.
package codec

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	// Digests need the sizes of their hashes.
	_ "crypto/sha256"
	_ "crypto/sha512"

	"github.com/opencontainers/go-digest"
)

// ErrMalformed means that received bytes, or a value to encode, violate the format or its limits.
var ErrMalformed = errors.New("malformed")

// Codec writes or reads the fields of one message. After the first error, all further fields are
// read as zero.
type Codec struct {
	reading bool
	b       []byte // what was written, or what is left to read
	err     error
}

// Writer returns a Codec that appends fields to b.
func Writer(b []byte) *Codec { return &Codec{b: b} }

// Reader returns a Codec that reads fields from b. They share no memory with b.
func Reader(b []byte) *Codec { return &Codec{b: b, reading: true} }

// Reading reports whether fields are read, and not written.
func (c *Codec) Reading() bool { return c.reading }

// Written returns what was written, and the first error.
func (c *Codec) Written() ([]byte, error) { return c.b, c.err }

// Err returns the first error.
func (c *Codec) Err() error { return c.err }

// End returns the first error, or an error if bytes are left to read.
func (c *Codec) End() error {
	if len(c.b) > 0 {
		c.Fail("%d bytes too many", len(c.b))
	}
	return c.err
}

// Fail reports an invalid field.
func (c *Codec) Fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%w: "+format, append([]any{ErrMalformed}, args...)...)
	}
	if c.reading {
		c.b = nil
	}
}

// Raw codes bytes whose number both sides know.
func (c *Codec) Raw(v []byte) {
	switch {
	case !c.reading:
		c.b = append(c.b, v...)
	case len(v) > len(c.b):
		c.Fail("cut short")
		clear(v)
	default:
		c.b = c.b[copy(v, c.b):]
	}
}

// Byte codes a byte.
func (c *Codec) Byte(v *byte) {
	b := [1]byte{*v}
	c.Raw(b[:])
	*v = b[0]
}

// Between codes a byte, and refuses it outside of low to high.
func Between[T ~uint8](c *Codec, what string, v *T, low, high T) {
	b := byte(*v)
	c.Byte(&b)
	if *v = T(b); *v < low || *v > high {
		c.Fail("%s %d", what, b)
	}
}

// Flags codes up to eight booleans as one byte, the first in its lowest bit.
func (c *Codec) Flags(all ...*bool) {
	var b byte
	for i, on := range all {
		if *on {
			b |= 1 << i
		}
	}
	c.Byte(&b)
	if b>>len(all) != 0 {
		c.Fail("flags %#x", b)
	}
	for i, on := range all {
		*on = b&(1<<i) != 0
	}
}

// Number codes a number from 0 to limit.
func Number[T ~int | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64](c *Codec, v *T, limit T) {
	n := uint64(*v)
	if c.reading {
		size := 0
		if n, size = binary.Uvarint(c.b); size <= 0 || size > 1 && c.b[size-1] == 0 {
			n = uint64(limit) + 1
		} else {
			c.b = c.b[size:]
		}
	} else {
		c.b = binary.AppendUvarint(c.b, n)
	}
	if n > uint64(limit) {
		c.Fail("bad number")
		n = 0
	}
	if c.reading {
		*v = T(n)
	}
}

// Text codes a string of at most limit bytes.
func Text[T ~string](c *Codec, v *T, limit int) {
	n := len(*v)
	Number(c, &n, limit)
	if !c.reading {
		c.b = append(c.b, *v...)
		return
	}
	if n > len(c.b) {
		c.Fail("cut short")
		n = 0
	}
	*v, c.b = T(c.b[:n]), c.b[n:]
}

// List codes a list of at most limit elements, which take at least least bytes each.
func List[T any](c *Codec, v *[]T, limit, least int, element func(*T)) {
	n := len(*v)
	Number(c, &n, limit)
	if c.reading && n > 0 {
		if n*least > len(c.b) {
			c.Fail("cut short")
			return
		}
		*v = make([]T, n)
	}
	for i := range *v {
		if c.reading && c.err != nil {
			return
		}
		e := (*v)[i]
		if element(&e); c.reading { // else the list may be in use elsewhere
			(*v)[i] = e
		}
	}
}

// Digest codes a digest. The codes of its possible algorithms are 1, 2 and so on. It is much
// faster than digest.Validate, because there is a digest in each message.
func (c *Codec) Digest(d *digest.Digest, algorithms ...digest.Algorithm) {
	var code byte
	name, sum, _ := strings.Cut(string(*d), ":")
	for i, a := range algorithms {
		if name == string(a) {
			code = byte(i + 1)
		}
	}
	Between(c, "digest algorithm", &code, 1, byte(len(algorithms)))
	if c.err != nil {
		return
	}
	alg := algorithms[code-1]
	raw := make([]byte, alg.Size())
	if !c.reading {
		if len(sum) != 2*len(raw) || strings.Trim(sum, "0123456789abcdef") != "" {
			c.Fail("digest %q", *d)
			return
		}
		_, _ = hex.Decode(raw, []byte(sum))
	}
	if c.Raw(raw); c.reading {
		*d = digest.NewDigestFromEncoded(alg, hex.EncodeToString(raw))
	}
}
