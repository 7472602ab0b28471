package origin

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestRelayToTokenServer(t *testing.T) {
	f := newMemNetwork(t)
	echo := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Got", r.RequestURI+" "+r.Header.Get("Authorization"))
	}
	f.serve("http://reg.test", "10.0.0.1", echo)
	f.serve("http://auth.test", "10.0.0.2", echo)
	f.serve("http://loopback.test", "127.0.0.1", echo)
	c := f.client(plain())
	for _, row := range []struct {
		name, registry, server string
		want                   error
	}{
		{"at the registry", "reg.test", "http://reg.test", nil},
		{"elsewhere", "reg.test", "http://auth.test", nil},
		{"on loopback", "reg.test", "http://loopback.test", ErrRefused},
		{"from https to http", "secure.test", "http://auth.test", ErrRefused},
	} {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, row.server+"/token?scope=a", nil)
		r.Header.Set("Authorization", basicAuth)
		resp, err := c.RelayToTokenServer(row.registry, r)
		if !errors.Is(err, row.want) {
			t.Errorf("%s: got %v, want %v", row.name, err, row.want)
		}
		if err != nil {
			continue
		}
		resp.Body.Close()
		if got := resp.Header.Get("Got"); got != "/token?scope=a "+basicAuth {
			t.Errorf("%s: the server got %q", row.name, got)
		}
	}
}

func TestAdoptedTokenReplacesOlderOnes(t *testing.T) {
	for _, row := range []struct {
		name, login, token string
		life               time.Duration
		fetches            int // including that of the first pull
	}{
		{"valid", basicAuth, "good", time.Hour, 1},
		{"without the right", basicAuth, "bad", time.Hour, 2},
		{"expired", basicAuth, "good", -time.Hour, 2},
		{"none", basicAuth, "", 0, 2},
		{"anonymous is fetched anew", "", "good", time.Hour, 2},
	} {
		f := newMemNetwork(t)
		g, c := newTokenRegistry(f), f.client(plain())
		g.valid["good"] = true
		before := pull(c, row.login)
		c.AdoptToken(testRef, row.login, row.token, row.life)
		err := errors.Join(before, pull(c, row.login), pull(c, row.login))
		if got, _ := g.counts(); err != nil || got != row.fetches {
			t.Errorf("%s: %d tokens, want %d: %v", row.name, got, row.fetches, err)
		}
	}
}

func TestClientsTokenEndsAnOldAnonymousOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		g, c := newTokenRegistry(f), f.client(plain())
		for i, login := range []string{"", "", basicAuth} {
			c.AdoptToken(testRef, login, "new", time.Hour)
			err := pull(c, "")
			if got, _ := g.counts(); err != nil || got != i+1 {
				t.Errorf("pull %d: %d tokens: %v", i+1, got, err)
			}
		}
	})
}
