package oci

import (
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
)

// FuzzParseDigest compares ParseDigest with package digest.
func FuzzParseDigest(f *testing.F) {
	for _, algorithm := range []string{"sha256:", "sha384:", "sha512:", "SHA256:", ":", ""} {
		for _, length := range []int{0, 63, 64, 65, 96, 128} {
			for _, last := range []string{"0", "9", "a", "f", "g", "A", "/", ":", "`", "\n", "\xff"} {
				f.Add(algorithm + (strings.Repeat("0", length) + last)[1:])
			}
		}
	}
	f.Fuzz(func(t *testing.T, s string) {
		want := digest.Digest(s).Validate() == nil && !strings.HasPrefix(s, "sha384:")
		if d, err := ParseDigest(s); (err == nil) != want || want && d.String() != s {
			t.Errorf("ParseDigest(%q) = %q, %v", s, d, err)
		}
	})
}
