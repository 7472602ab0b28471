package p2p

import (
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

func TestPeersLearnVersionAndHostName(t *testing.T) {
	keys := testKeys(1)
	said := Agent{Version: "v1.2.3", Host: "web-1.example"}
	a := newTestHostAs(t, said, keys, multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"))
	b := newTestHost(t, keys)
	if err := b.Connect(t.Context(), peer.AddrInfo{ID: a.ID(), Addrs: a.Addrs()}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the peer's version and host name", func() bool { return AgentOf(b.Peerstore(), a.ID()) == said })
	if got := AgentOf(b.Peerstore(), "somebody else"); got != (Agent{}) {
		t.Errorf("a stranger is %+v", got)
	}
}

func TestParseAgent(t *testing.T) {
	long := strings.Repeat("x", 1000)
	for _, row := range []struct {
		name, text string
		want       Agent
	}{
		{"complete", "meshd/v1.2.3 web-1", Agent{"v1.2.3", "web-1"}},
		{"without a host name", "meshd/v1.2.3", Agent{"v1.2.3", ""}},
		{"without a version", "meshd/ web-1", Agent{"", "web-1"}},
		{"no version", "meshd", Agent{}},
		{"other program", "go-libp2p/0.51 web-1", Agent{}},
		{"nothing", "", Agent{}},
		{"control characters", "meshd/v1\n\x1b[31m a\tb\x00c d", Agent{"v1??[31m", "a?b?c?d"}},
		{"letters beyond ASCII", "meshd/v1 b\u00fcro\u202e", Agent{"v1", "b?ro?"}},
		{"invalid UTF-8", "meshd/v1 \xff\xfe", Agent{"v1", "??"}},
		{"too long", "meshd/" + long + " " + long, Agent{long[:64], long[:64]}},
	} {
		if got := parseAgent(row.text); got != row.want {
			t.Errorf("%s: got %+v, want %+v", row.name, got, row.want)
		}
	}
}

func FuzzParseAgent(f *testing.F) {
	f.Add("meshd/v1.2.3 web-1")
	f.Add("meshd/\xff\n \u202e")
	f.Fuzz(func(t *testing.T, text string) {
		a := parseAgent(text)
		for _, word := range []string{a.Version, a.Host} {
			if len(word) > 64 || strings.ContainsFunc(word, func(r rune) bool { return r <= ' ' || r > '~' }) {
				t.Errorf("%q gives %q", text, word)
			}
		}
		if again := parseAgent(a.String()); again != a {
			t.Errorf("%+v becomes %+v on its way to a peer", a, again)
		}
	})
}
