package harbor

import (
	"net/http"
	"strings"
	"testing"
)

// Requests without credentials pass only if the file has the mode none.
func FuzzParseAuth(f *testing.F) {
	for _, s := range []string{
		"none\n", "# x\n\nbasic u:password12345678\n", "bearer 0123456789abcdef0123\n", "header X-Secret: 0123456789abcdef0123\n", "basic u\n", "bearer x\n",
		"header : 0123456789abcdef0123", "header A B: 0123456789abcdef0123", "bearer 0123456789abcdef\x000123456789", "nobody", "",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		a, err := ParseAuth([]byte(s))
		if err != nil {
			if a.open || len(a.accepted) > 0 {
				t.Fatalf("%q is refused, but accepts requests", s)
			}
			return
		}
		if open := a.allows(http.Header{}); open != a.open {
			t.Fatalf("%q accepts a request without credentials", s)
		}
		if !a.open && !strings.Contains(s, "basic") && !strings.Contains(s, "bearer") && !strings.Contains(s, "header") &&
			!strings.Contains(s, "url") && !strings.Contains(s, "hmac") {
			t.Fatalf("%q has no credentials, but is accepted", s)
		}
	})
}
