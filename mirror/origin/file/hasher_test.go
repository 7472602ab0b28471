package file

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/crypto/argon2"
)

// A member knows the key, the URL and the version, so each guess of a password has to be costly.
func TestHeadersEnterTheIdentityAsASlowHash(t *testing.T) {
	r, err := Parse("https://a.example/x", http.Header{"Cookie": {"a=1"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	salt := sha256.Sum256([]byte(`meshd private file "k" "a.example"`))
	secret := sha256.Sum256(fmt.Appendf(salt[:], `map["Cookie":["a=1"]]`))
	want := hex.EncodeToString(argon2.IDKey(secret[:], salt[:], 3, 12<<10, 1, 32))
	h := NewHasher(func() []byte { return []byte("k") })
	for range 2 {
		if got := string(r.Identity(Version{}, h)); !strings.HasSuffix(got, "\n"+want) {
			t.Errorf("the identity is %q", got)
		}
	}
}
