package client

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/meshd-project/meshd/node/admin"
)

func certificateOf(t *testing.T, token string) tls.Certificate {
	t.Helper()
	cert, err := admin.Certificate(token)
	if err != nil {
		t.Fatal(err)
	}
	return cert
}

func listen(t *testing.T, network, addr string) net.Listener {
	t.Helper()
	l, err := net.Listen(network, addr)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// serveOn serves h until stop is called or the test ends.
func serveOn(t *testing.T, l net.Listener, h http.Handler) (stop func()) {
	s := admin.NewServer(h)
	go s.Serve(l) //nolint:errcheck // ends by Close
	stop = func() { _ = s.Close() }
	t.Cleanup(stop)
	return stop
}

// impostor agrees to every request, and keeps its text.
type impostor struct {
	mu   sync.Mutex
	text strings.Builder
}

func (i *impostor) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	text, _ := httputil.DumpRequest(r, true)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.text.Write(text)
}

func (i *impostor) saw(s string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return strings.Contains(i.text.String(), s)
}

func isUnauthorized(err error) bool {
	refused, ok := errors.AsType[*admin.Error](err)
	return ok && refused.Status == http.StatusUnauthorized
}

func TestImpostorGetsNoSecret(t *testing.T) {
	other, copied := certificateOf(t, "another node's token"), certificateOf(t, token)
	copied.PrivateKey = other.PrivateKey
	for listener, wrap := range map[string]func(net.Listener) net.Listener{
		"plain":                     func(l net.Listener) net.Listener { return l },
		"with another token":        func(l net.Listener) net.Listener { return admin.OfferTLS(l, other) },
		"with a copied certificate": func(l net.Listener) net.Listener { return admin.OfferTLS(l, copied) },
	} {
		for client, config := range map[string]Config{
			"own token":   {OwnToken: file(t, "own", token)},
			"given token": {TokenFile: file(t, "given", token)},
			"no token":    {},
		} {
			t.Run(listener+", "+client, func(t *testing.T) {
				l, seen := listen(t, "tcp", "127.0.0.1:0"), new(impostor)
				serveOn(t, wrap(l), seen)
				config.Addr = l.Addr().String()
				c, err := New(config)
				if err != nil {
					t.Fatal(err)
				}
				_, _ = c.Get(t.Context(), "/v1/status")
				if c.Do(t.Context(), "POST", "/v1/job", "a password", nil) == nil {
					t.Error("the change counts as done")
				}
				if resp, err := c.Stream(t.Context(), "/v1/files", "a password", nil); err == nil && resp.StatusCode != http.StatusUnauthorized {
					t.Errorf("a file came from it: %s", resp.Status)
				}
				if c.CheckToken(t.Context()) == nil {
					t.Error("it counts as the node")
				}
				for _, secret := range []string{"Authorization", token, "a password"} {
					if seen.saw(secret) {
						t.Errorf("it has got %q", secret)
					}
				}
			})
		}
	}
}

// keptOpen is a listener that stays open when its server ends. Closing it only wakes Accept.
type keptOpen struct {
	net.Listener
	conns  <-chan net.Conn
	closed chan struct{}
}

func (l keptOpen) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l keptOpen) Close() error {
	close(l.closed)
	return nil
}

// What a listener has proven holds for one connection. The next one may go to another program.
func TestImpostorAfterNodeGetsNoToken(t *testing.T) {
	l, conns := listen(t, "tcp", "127.0.0.1:0"), make(chan net.Conn, 16)
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			conns <- c
		}
	}()
	node := admin.OfferTLS(keptOpen{l, conns, make(chan struct{})}, certificateOf(t, token))
	stop := serveOn(t, node, admin.New(admin.Guard{Token: token}, routes))
	c, err := New(Config{Addr: l.Addr().String(), OwnToken: file(t, "token", token)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Get(t.Context(), "/v1/status"); err != nil {
		t.Fatal(err)
	}
	stop()
	seen := new(impostor)
	serveOn(t, keptOpen{l, conns, make(chan struct{})}, seen)
	_, _ = c.Get(t.Context(), "/v1/status") // may fail on the node's closed connection
	if _, err := c.Get(t.Context(), "/v1/status"); err != nil || !seen.saw("/v1/status") || seen.saw(token) {
		t.Errorf("%v; it has got the token: %t", err, seen.saw(token))
	}
}

// The socket may be in a directory where other users can make one.
func TestOnlyNodeGetsTokenOnSocket(t *testing.T) {
	node, other := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	seen := new(impostor)
	serveOn(t, admin.OfferTLS(listen(t, "unix", node), certificateOf(t, token)), admin.New(admin.Guard{Token: token, AnyHost: true}, routes))
	serveOn(t, listen(t, "unix", other), seen)
	for _, path := range []string{node, other} {
		c, err := New(Config{Addr: "unix:" + path, OwnToken: file(t, "token", token)})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Do(t.Context(), "POST", "/v1/job", map[string]int{}, nil); err != nil {
			t.Error(err)
		}
	}
	if seen.saw(token) {
		t.Error("the other program has got the token")
	}
}

// A user who once ran a node has a token, and asks the node of the system.
func TestTokenOfAnotherNodeStillReads(t *testing.T) {
	s := serve(t, admin.Guard{Token: token, OpenRead: true})
	c, err := New(Config{Addr: s.Listener.Addr().String(), OwnToken: file(t, "own", "another node's token")})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Get(t.Context(), "/v1/status"); err != nil {
		t.Error(err)
	}
	if err := c.Do(t.Context(), "DELETE", "/v1/job", nil, nil); !isUnauthorized(err) {
		t.Errorf("a change: %v", err)
	}
}

func TestImpostorIsNotBelievedIfTokenIsNoGuess(t *testing.T) {
	l := listen(t, "tcp", "127.0.0.1:0")
	serveOn(t, l, new(impostor))
	for name, config := range map[string]Config{
		"given token":    {TokenFile: file(t, "given", token)},
		"expected token": {OwnToken: file(t, "own", token), ExpectOwn: true},
	} {
		config.Addr = l.Addr().String()
		c, err := New(config)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Get(t.Context(), "/v1/status"); !isUnauthorized(err) || !strings.Contains(err.Error(), "another program") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOwnTokenStaysOnThisHost(t *testing.T) {
	c, err := New(Config{Addr: "node.example:65002", OwnToken: file(t, "own", token)})
	if err != nil || c.token != "" {
		t.Errorf("%+v, %v", c, err)
	}
}

// serve starts a node that has the token of g.
func serve(t *testing.T, g admin.Guard) *httptest.Server {
	t.Helper()
	s := httptest.NewUnstartedServer(admin.New(g, routes))
	s.Listener = admin.OfferTLS(s.Listener, certificateOf(t, g.Token))
	s.Start()
	t.Cleanup(s.Close)
	return s
}
