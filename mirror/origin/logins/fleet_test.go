package logins

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"pgregory.net/rapid"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

func TestMain(m *testing.M) {
	if err := errors.Join(flag.Set("rapid.seed", "1"), flag.Set("rapid.nofailfile", "true")); err != nil {
		panic(err)
	}
	m.Run()
}

const host = "h.example"

// registry takes the password "new", and "old" until that expires. The account has no right to
// repositories that are called foreign.
type registry struct {
	tokens      bool
	harbor      bool          // with tokens: a wrong password gets an anonymous token, unless there is no scope
	loginStatus int           // if set, the status of all requests that name no repository
	delay       time.Duration // of a login
	expired     atomic.Bool
	failed      atomic.Int64
}

func (g *registry) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if g.tokens && r.URL.Path != "/token" {
		if r.Header.Get("Authorization") != "Bearer good" {
			challenge := `Bearer realm="https://h.example/token"`
			if g.harbor {
				challenge += `,service="harbor-registry"`
			}
			w.Header().Set("WWW-Authenticate", challenge)
			w.WriteHeader(http.StatusUnauthorized)
		}
		return w.Result(), nil
	}
	_, password, sent := r.BasicAuth()
	valid := password == "new" || password == "old" && !g.expired.Load()
	if sent {
		time.Sleep(g.delay)
	}
	if sent && !valid {
		g.failed.Add(1)
	}
	isLogin := r.URL.Path == "/v2/" || g.tokens && !r.URL.Query().Has("scope")
	switch {
	case isLogin && g.loginStatus != 0:
		w.WriteHeader(g.loginStatus)
	case g.harbor && !valid && !isLogin:
		_, _ = w.WriteString(`{"token":"anonymous"}`)
		return w.Result(), nil
	case !valid, strings.Contains(r.URL.RequestURI(), "foreign"):
		w.WriteHeader(http.StatusUnauthorized)
	}
	_, _ = w.WriteString(`{"token":"good"}`)
	return w.Result(), nil
}

// fleet has nodes with real registry clients. The first one counts.
type fleet struct {
	registry

	t       *rapid.T
	dir     string
	user    string
	counter *Counter
	trusted []peer.ID // "dead" never responds, and "old" lacks the protocol
	nodes   []*node
	images  atomic.Int64
}

type node struct {
	id     peer.ID
	file   string
	client *origin.Client
}

// checkFleets runs a test with drawn fleets, whose nodes have had the password "old" for a while.
func checkFleets(t *testing.T, test func(*rapid.T, *fleet)) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			all := rapid.Bool().Draw(t, "all are trusted")
			f := &fleet{t: t, dir: dir, user: "ann", counter: NewCounter(func(_ context.Context, id peer.ID) bool { return all || id == "0" })}
			f.tokens = rapid.Bool().Draw(t, "tokens")
			f.delay = time.Duration(rapid.IntRange(1, 700).Draw(t, "delay")) * time.Millisecond
			f.trusted = rapid.SampledFrom([][]peer.ID{{"0"}, {"old", "0"}, {"dead", "0"}}).Draw(t, "trusted")
			defer time.Sleep(StreamTimeout)
			defer f.each(func(n *node) { n.client.Close() })
			for range rapid.SampledFrom([]int{4, 12, 1, 24}).Draw(t, "nodes") {
				f.join(time.Now().Add(-time.Hour))
			}
			test(t, f)
		})
	})
}

func (f *fleet) join(written time.Time) {
	name := fmt.Sprint(len(f.nodes))
	n := &node{id: peer.ID(name), file: filepath.Join(f.dir, name)}
	f.nodes = append(f.nodes, n)
	f.write(n, "old", written)
	f.start(n)
}

func (f *fleet) write(n *node, password string, at time.Time) {
	_ = os.Remove(n.file) // truncating it would wait for the disk
	if err := errors.Join(os.WriteFile(n.file, []byte(f.user+":"+password), 0o600), os.Chtimes(n.file, at, at)); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) start(n *node) {
	if n.client != nil {
		n.client.Close()
	}
	n.client, _ = origin.New(origin.Config{
		Transport: f, Registries: []origin.Registry{{Host: host, Credentials: n.file}}, LoginTurns: f.turnsOf(n.id),
	})
}

func (f *fleet) turnsOf(id peer.ID) *Turns {
	return New(Config{
		Self: id, Counter: f.counter, Trusted: func(context.Context) []peer.ID { return f.trusted },
		Ask: func(ctx context.Context, to peer.ID, talk func(io.ReadWriter) error) error {
			if to == "dead" {
				<-ctx.Done()
			}
			if to != "0" {
				return io.EOF
			}
			return talkTo(ctx, f.counter, id, talk)
		},
	})
}

func (f *fleet) each(do func(*node)) {
	var all sync.WaitGroup
	for _, n := range f.nodes {
		all.Go(func() { do(n) })
	}
	all.Wait()
}

func (f *fleet) pick() *node { return f.nodes[rapid.IntRange(0, len(f.nodes)-1).Draw(f.t, "node")] }

func (n *node) request(repository string) origin.Request {
	header, _ := n.client.Authorization(context.Background(), host)
	return origin.Request{Ref: oci.Ref{Registry: host, Repository: repository}, Path: "manifests/v1", Authorization: header}
}

func (n *node) get(ctx context.Context, repository string) error {
	resp, err := n.client.Do(ctx, n.request(repository))
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// newImage returns a repository for which no node has a token.
func (f *fleet) newImage() string { return fmt.Sprint("app", f.images.Add(1)) }

func (f *fleet) try(n *node) { _ = n.get(context.Background(), f.newImage()) }

func (f *fleet) mustWork(n *node) {
	if err := n.get(context.Background(), f.newImage()); err != nil {
		f.t.Errorf("node %s: %v", string(n.id), err)
	}
}
