package origin

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
)

func respondWith(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

// withExpiredToken runs a test with a client whose token names no lifetime, and is ten minutes old.
// The registry still accepts it.
func withExpiredToken(t *testing.T, test func(*testing.T, *tokenRegistry, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		f := newMemNetwork(t)
		g := newTokenRegistry(f)
		g.expiresIn = 0
		c := f.client(plain())
		if err := pull(c, basicAuth); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		test(t, g, c)
	})
}

func TestPullGoesOnWhileTheTokenServerIsDown(t *testing.T) {
	for name, answer := range map[string]http.HandlerFunc{
		"rate limit": respondWith(http.StatusTooManyRequests),
		"broken":     respondWith(http.StatusBadGateway),
		"silent":     func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		t.Run(name, func(t *testing.T) {
			withExpiredToken(t, func(t *testing.T, g *tokenRegistry, c *Client) {
				g.answer = answer
				start := time.Now()
				if err := pull(c, basicAuth); err != nil || time.Since(start) > spareDelay {
					t.Errorf("%v after %s", err, time.Since(start))
				}
			})
		})
	}
}

func TestSpareTokenKeepsItsDate(t *testing.T) {
	withExpiredToken(t, func(t *testing.T, g *tokenRegistry, c *Client) {
		g.answer = respondWith(http.StatusBadGateway)
		issued := time.Now().Add(-10 * time.Minute)
		r := wholeBlob()
		r.Authorization = basicAuth
		r.Decision = &Decision{TokenSince: issued.Add(time.Second)}
		if _, err := c.HeadBlob(t.Context(), r); !errors.Is(err, ErrUnreachable) {
			t.Errorf("a request that needs a newer token got %v", err)
		}
		r.Decision = &Decision{TokenSince: issued}
		if _, err := c.HeadBlob(t.Context(), r); err != nil || !r.Decision.TokenDate.Equal(issued) {
			t.Errorf("the spare token got %v, with the date %v", err, r.Decision.TokenDate)
		}
	})
}

func TestSpareTokenDoesNotOutlastARefusal(t *testing.T) {
	elsewhere := wholeBlob()
	elsewhere.Repository = "team/other"
	elsewhere.Authorization = basicAuth
	for _, row := range []struct {
		name   string
		status int // of the token server
		ask    func(*testing.T, *Client)
	}{
		{"no right", http.StatusForbidden, func(_ *testing.T, c *Client) { _ = pull(c, basicAuth) }},
		{"wrong password in another repository", http.StatusUnauthorized, func(t *testing.T, c *Client) { _, _ = c.HeadBlob(t.Context(), elsewhere) }},
		{"failed login", http.StatusUnauthorized, func(t *testing.T, c *Client) { c.TestLogin(t.Context(), "reg.test", basicAuth) }},
	} {
		t.Run(row.name, func(t *testing.T) {
			withExpiredToken(t, func(t *testing.T, g *tokenRegistry, c *Client) {
				g.answer = respondWith(row.status)
				row.ask(t, c)
				time.Sleep(2 * refusalTTL)
				g.answer = respondWith(http.StatusBadGateway)
				if err := pull(c, basicAuth); !errors.Is(err, ErrUnreachable) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

func TestSpareTokenThatHasReallyExpiredRefusesNothing(t *testing.T) {
	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			withExpiredToken(t, func(t *testing.T, g *tokenRegistry, c *Client) {
				g.answer = respondWith(http.StatusTooManyRequests)
				g.expiredStatus = status
				if err := pull(c, basicAuth); !errors.Is(err, oci.ErrThrottled) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

func TestSlowTokenServerReplacesASpareTokenThatHasReallyExpired(t *testing.T) {
	withExpiredToken(t, func(t *testing.T, g *tokenRegistry, c *Client) {
		clear(g.valid)
		g.tokenTime = 2 * spareDelay
		if err := pull(c, basicAuth); err != nil {
			t.Error(err)
		}
	})
}
