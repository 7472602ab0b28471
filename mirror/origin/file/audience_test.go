package file

import (
	"net/http"
	"strings"
	"testing"
)

func TestAudience(t *testing.T) {
	for _, row := range []struct {
		name     string
		header   http.Header
		personal bool
	}{
		{"no header", nil, false},
		{"public", http.Header{"Cache-Control": {"public, max-age=60"}}, false},
		{"must be checked each time", http.Header{"Cache-Control": {"no-cache, must-revalidate"}}, false},
		{"a longer word", http.Header{"Cache-Control": {"x-private, no-storey"}}, false},
		{"private", http.Header{"Cache-Control": {"max-age=0,private"}}, true},
		{"private with an argument", http.Header{"Cache-Control": {`private="Set-Cookie"`}}, true},
		{"capitals in a second line", http.Header{"Cache-Control": {"public", " No-Store "}}, true},
		{"varies by a header of the client", http.Header{"Vary": {"Accept-Encoding, Origin"}}, false},
		{"varies by anything", http.Header{"Vary": {"Accept", "*"}}, true},
		{"varies by the caller's address", http.Header{"Vary": {"accept,x-forwarded-for"}}, true},
	} {
		var a Audience
		a.add(row.header)
		if a.Personal != row.personal {
			t.Errorf("%s: personal is %v", row.name, a.Personal)
		}
	}
}

// No other directive, however broken, hides no-store.
func FuzzAudience(f *testing.F) {
	f.Add(`private="a, b`, "max-age=1")
	f.Add("", `"`)
	f.Fuzz(func(t *testing.T, before, after string) {
		var a Audience
		a.add(http.Header{"Cache-Control": {strings.Join([]string{before, "no-store", after}, ",")}, "Vary": {after}})
		if !a.Personal {
			t.Errorf("no-store is overlooked between %q and %q", before, after)
		}
	})
}
