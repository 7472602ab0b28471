package route

import (
	"net/url"
	"testing"

	"golang.org/x/net/http/httpproxy"
)

func TestFallbackCountsAtOnceWhereNoProxyIsSet(t *testing.T) {
	var now httpproxy.Config
	read := func() httpproxy.Config { return now }
	bare := newProxies(httpproxy.Config{}, nil).WithFallback(read)
	p := newProxies(httpproxy.Config{HTTPProxy: "own:1", NoProxy: "a.test"}, nil).WithFallback(read)
	secure := &url.URL{Scheme: "https", Host: "c.test"}
	if bare.IsSet() || !p.IsSet() || p.For(secure) != nil {
		t.Error("an empty fallback makes a difference")
	}
	now = httpproxy.Config{HTTPProxy: "other:1", HTTPSProxy: "ann:secret@other:1", NoProxy: "b.test"}
	if !bare.IsSet() {
		t.Error("IsSet ignores the fallback")
	}
	for to, want := range map[string]string{"http://c.test": "own:1", "https://c.test": "other:1", "https://a.test": "", "https://b.test": ""} {
		u, _ := url.Parse(to)
		got := ""
		if proxy := p.For(u); proxy != nil {
			got = proxy.Host
		}
		if got != want {
			t.Errorf("%s goes through %q, want %q", to, got, want)
		}
	}
	if first, second := p.For(secure), p.For(secure); *first != *second {
		t.Error("each request would get a transport of its own")
	}
}
