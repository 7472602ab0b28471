package admin

import (
	"crypto/sha256"
	"fmt"
	"testing"
)

// A command accepts only the bytes that it derives itself, and may be of another release than the
// node. So they must not change, also not with the version of Go.
func TestCertificateDependsOnlyOnToken(t *testing.T) {
	const want = "1c4c612b14023172bc84c663a62ec3b049aba3f9b58d66c024cdfa64d09f8387"
	for token, isSame := range map[string]bool{"0123456789abcdef": true, "0123456789abcdeg": false} {
		cert, err := Certificate(token)
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%x", sha256.Sum256(cert.Leaf.Raw)); (got == want) != isSame {
			t.Errorf("the certificate of %s has the SHA-256 %s", token, got)
		}
	}
}
