package get

import (
	"context"
	"crypto/md5"  //nolint:gosec // the user asks for it
	"crypto/sha1" //nolint:gosec // the user asks for it
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"os"
	"strings"
)

var algorithms = map[string]func() hash.Hash{"md5": md5.New, "sha1": sha1.New, "sha256": sha256.New, "sha512": sha512.New}

// CheckDigest returns a digest in lower case, or an error if it is invalid or its algorithm is not
// supported.
func CheckDigest(s string) (string, error) {
	s = strings.ToLower(s)
	name, value, ok := strings.Cut(s, ":")
	h, known := algorithms[name]
	if raw, err := hex.DecodeString(value); !ok || !known || err != nil || len(raw) != h().Size() {
		return "", errors.New("want md5:HEX, sha1:HEX, sha256:HEX or sha512:HEX of the right length")
	}
	return s, nil
}

// hasDigest reports whether the file at path has a digest that CheckDigest has accepted.
func hasDigest(ctx context.Context, path, digest string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	defer context.AfterFunc(ctx, func() { _ = f.Close() })()
	name, want, _ := strings.Cut(digest, ":")
	h := algorithms[name]()
	_, err = io.Copy(h, f)
	return err == nil && hex.EncodeToString(h.Sum(nil)) == want
}

// checksum checks the bytes of a sink against a digest. The zero value accepts any bytes.
type checksum struct {
	want string    // ALGORITHM:HEX
	hash hash.Hash // of all bytes in the sink
}

// expect begins to check for a digest, unless that is "" or a check is under way. It hashes the
// bytes that an earlier run has left in the sink.
func (c *checksum) expect(digest string, s sink) error {
	if digest == "" || c.want != "" {
		return nil
	}
	p, isPart := s.(*part)
	if off, _ := s.position(); off > 0 && !isPart {
		return nil // the start of the output cannot be read again
	}
	name, _, _ := strings.Cut(digest, ":")
	*c = checksum{digest, algorithms[name]()}
	if isPart {
		return p.replay(c.hash)
	}
	return nil
}

// verify returns an error unless the bytes have the expected digest.
func (c *checksum) verify() error {
	if c.want == "" {
		return nil
	}
	name, _, _ := strings.Cut(c.want, ":")
	if got := name + ":" + hex.EncodeToString(c.hash.Sum(nil)); got != c.want {
		return digestMismatch(c.want, got)
	}
	return nil
}
