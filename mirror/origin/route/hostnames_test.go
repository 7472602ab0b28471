package route

import (
	"slices"
	"strings"
	"testing"
)

func TestNamesFollowTheSearchListOfTheHost(t *testing.T) {
	for _, row := range []struct{ name, conf, host, want string }{
		{"no list", "nameserver 127.0.0.1", "a.test", "a.test."},
		{"short name", "search x.test y.test.", "a", "a.x.test. a.y.test. a."},
		{"long name", "domain x.test", "a.b", "a.b. a.b.x.test."},
		{"ndots", "search x.test\noptions edns0 ndots:2", "a.b", "a.b.x.test. a.b."},
		{"full name", "search x.test", "a.", "a."},
		{"systemd-resolved", "# search x.test\nsearch .", "a", "a."},
	} {
		if got := strings.Join(parseResolvConf(row.conf).fullNames(row.host), " "); got != row.want {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}

func FuzzResolvConf(f *testing.F) {
	f.Add("nameserver ::1\nnameserver\nsearch a . b.\noptions ndots:x\n")
	f.Fuzz(func(t *testing.T, text string) {
		names := parseResolvConf(text).fullNames("host")
		if !slices.Contains(names, "host.") || slices.ContainsFunc(names, func(n string) bool { return !strings.HasSuffix(n, ".") }) {
			t.Errorf("got %q", names)
		}
	})
}
