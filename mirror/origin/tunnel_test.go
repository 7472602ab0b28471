package origin

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

// testTunnel has seeds that behave as their names say. All others lead to exit.
type testTunnel struct {
	seeds []string
	exit  *Exit
}

func (t testTunnel) Seeds() []string          { return t.seeds }
func (testTunnel) AwaitSeeds(context.Context) {}

func (t testTunnel) Dial(ctx context.Context, seed string, to Target) (Carried, error) {
	switch seed {
	case "hangs":
		<-ctx.Done()
		return Carried{}, ctx.Err()
	case "refuses":
		return Carried{}, ErrNotCarried
	}
	return t.exit.Dial(ctx, to)
}

// walledHost is a host in one network, and a seed in another that has the registry reg.test.
type walledHost struct {
	*Client
	inside, outside *memNetwork
	carried         atomic.Int64 // requests
}

func newWalledHost(t *testing.T, registries []Registry, seeds ...string) *walledHost {
	h := &walledHost{inside: newMemNetwork(t), outside: newMemNetwork(t)}
	h.outside.serve("https://reg.test", "203.0.113.1", func(w http.ResponseWriter, r *http.Request) {
		if h.carried.Add(1); strings.HasSuffix(r.URL.Path, "/inner") {
			http.Redirect(w, r, "https://inner.test/", http.StatusFound)
		}
	})
	exit := h.outside.client(Config{}).NewExit("reg.test", func(*url.URL) bool { return true })
	h.Client = h.inside.client(Config{Registries: registries, Tunnel: testTunnel{seeds, exit}})
	t.Cleanup(func() { time.Sleep(2 * dialTimeout) }) // direct dials outlast their requests
	return h
}

func (h *walledHost) ask(t *testing.T, tag string) (time.Duration, error) {
	began := time.Now()
	resp, err := h.Do(t.Context(), Request{Ref: oci.Ref{Registry: "reg.test", Repository: "app"}, Path: "manifests/" + tag})
	if err == nil {
		_, _ = io.Copy(io.Discard, resp.Body)
		err = resp.Body.Close()
	}
	return time.Since(began), err
}

func answerOK(http.ResponseWriter, *http.Request) {}

func TestHostFindsAWayOut(t *testing.T) {
	for name, row := range map[string]struct {
		firewall func(*memNetwork)
		seeds    []string
		took     time.Duration
		direct   bool
	}{
		"no firewall":      {firewall: func(f *memNetwork) { f.serve("https://reg.test", "203.0.113.1", answerOK) }, direct: true},
		"unknown name":     {firewall: func(*memNetwork) {}},
		"dropped packets":  {firewall: func(f *memNetwork) { f.lookup = time.Hour }, took: headStart[usual]},
		"no TLS handshake": {firewall: func(f *memNetwork) { f.serve("http://reg.test:443", "203.0.113.1", answerOK) }, took: headStart[usual]},
		"a seed refuses":   {firewall: func(*memNetwork) {}, seeds: []string{"refuses"}},
		"a seed hangs":     {firewall: func(*memNetwork) {}, seeds: []string{"hangs"}, took: nextSeedTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newWalledHost(t, nil, append(row.seeds, "works")...)
				row.firewall(h.inside)
				if took, err := h.ask(t, "v1"); err != nil || took > row.took {
					t.Errorf("after %v: %v", took, err)
				}
				if h.Tunnelled("reg.test") == row.direct || (len(h.outside.dialled) == 0) != row.direct {
					t.Errorf("tunnelled: %v; the seed has dialled %v", h.Tunnelled("reg.test"), h.outside.dialled)
				}
			})
		})
	}
}

func TestHostRemembersWhatWorked(t *testing.T) {
	for name, row := range map[string]struct {
		dial, pause, second time.Duration
		carried             int64
	}{
		"blocked":   {dial: time.Hour, pause: time.Hour, carried: 2},
		"only slow": {dial: time.Second, pause: 20 * time.Second, second: time.Second, carried: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newWalledHost(t, nil, "works")
				h.inside.lookup = row.dial
				h.inside.serve("https://reg.test", "203.0.113.1", answerOK)
				_, first := h.ask(t, "v1")
				time.Sleep(row.pause)
				took, err := h.ask(t, "v1")
				if err = errors.Join(first, err); err != nil || took != row.second || h.carried.Load() != row.carried {
					t.Errorf("the second request took %v, the seed carried %d: %v", took, h.carried.Load(), err)
				}
			})
		})
	}
}

// Any member can call itself a seed.
func TestTunnelIsForVerifiedTLSOnly(t *testing.T) {
	for name, r := range map[string]Registry{"http": {URL: "http://reg.test"}, "insecure": {Insecure: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newWalledHost(t, named("reg.test", r), "works")
				if _, err := h.ask(t, "v1"); !errors.Is(err, ErrUnreachable) || len(h.outside.dialled) > 0 {
					t.Errorf("the seed has dialled %v: %v", h.outside.dialled, err)
				}
			})
		})
	}
}

func TestRegistryCannotRedirectIntoTheSeedsNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newWalledHost(t, nil, "works")
		h.outside.serve("https://inner.test", "10.0.0.1", answerOK)
		if _, err := h.ask(t, "inner"); err == nil || !strings.Contains(err.Error(), "has a private address") {
			t.Error(err)
		}
	})
}

func TestExitLeadsOnlyToWhatTheOperatorAllows(t *testing.T) {
	for name, row := range map[string]struct {
		address, registry, ip string
		want                  error
	}{
		"default registry":               {"registry-1.docker.io:443", "", "203.0.113.2", nil},
		"mirror of a registry":           {"mirror.test:8443", "", "10.0.0.2", nil},
		"token server":                   {"auth.test:443", "reg.test:443", "10.0.0.2", nil},
		"listed host":                    {"listed.test:443", "", "10.0.0.2", nil},
		"another host":                   {"other.test:443", "reg.test:443", "10.0.0.2", ErrNotCarried},
		"another port of the registry":   {"reg.test:22", "reg.test:443", "10.0.0.1", ErrNotCarried},
		"registry without TLS":           {"plain.test:80", "plain.test:80", "10.0.0.2", ErrNotCarried},
		"token server of an unknown one": {"auth.test:443", "other.test:443", "10.0.0.2", ErrNotCarried},
		"token server on the seed":       {"auth.test:443", "reg.test:443", "127.0.0.1", ErrRefused},
		"listed host on the seed":        {"listed.test:443", "reg.test:443", "127.0.0.1", ErrRefused},
		"listed host, link-local":        {"listed.test:443", "", "169.254.1.1", ErrRefused},
		"no host name":                   {"reg.test@other.test:443", "", "10.0.0.2", ErrReference},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newMemNetwork(t)
				f.serve("https://reg.test", "10.0.0.1", func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("WWW-Authenticate", `Bearer realm="https://auth.test/token"`)
					w.WriteHeader(http.StatusUnauthorized)
				})
				f.serve("https://"+row.address, row.ip, answerOK)
				exit := f.client(Config{Registries: []Registry{
					{Host: "reg.test", Mirrors: []string{"https://mirror.test:8443"}}, {Host: "plain.test", URL: "http://plain.test"},
				}}).NewExit(oci.DockerHub, func(u *url.URL) bool { return u.Host == "listed.test:443" })
				c, err := exit.Dial(t.Context(), Target{Address: row.address, Registry: row.registry})
				if err == nil {
					_ = c.Close()
				}
				if !errors.Is(err, row.want) || errors.Is(err, ErrNotCarried) && slices.Contains(f.dialled, row.address) {
					t.Errorf("dialled %v: got %v, want %v", f.dialled, err, row.want)
				}
			})
		})
	}
}
