package tags

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/hostmirrors"
	"go.uber.org/goleak"

	"github.com/meshd-project/meshd/e2e/testkit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	name   = Name{Registry: "registry.example", Repository: "team/app", Tag: "v1"}
	theirs = digest.FromString("theirs")
)

// member is a node with its own idea of what tags name.
type member struct {
	*Tags
	host host.Host

	mu      sync.Mutex
	answer  Answer
	err     error
	hang    bool
	lookups []Name
	mirrors []string

	directory
}

func (m *member) lookup(ctx context.Context, q Question) (Answer, error) {
	n, maxAge := q.Name, q.MaxAge
	m.mu.Lock()
	m.lookups = append(m.lookups, n)
	a, err, hang := m.answer, m.err, m.hang
	m.mu.Unlock()
	if hang {
		<-ctx.Done()
		return Answer{}, ctx.Err()
	}
	if err == nil && time.Since(a.At) > maxAge {
		err = errors.New("too old")
	}
	return a, err
}

func (m *member) ownMirrors(n Name) []string {
	if n.Runtime != hostmirrors.Containerd {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mirrors
}

func (m *member) setMirrors(urls []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mirrors = urls
}

func (m *member) asked() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.lookups)
}

// newMember starts a node that trusts the given members.
func newMember(t *testing.T, trusted ...*member) *member {
	t.Helper()
	h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.ResourceManager(&network.NullResourceManager{}), libp2p.DisableRelay(), libp2p.DisableMetrics())
	if err != nil {
		t.Fatal(err)
	}
	m := &member{host: h, answer: Answer{Digest: theirs, At: time.Now().Add(-time.Minute)}}
	var ids []peer.ID
	for _, o := range trusted {
		ids = append(ids, o.host.ID())
		if err := h.Connect(t.Context(), peer.AddrInfo{ID: o.host.ID(), Addrs: o.host.Addrs()}); err != nil {
			t.Fatal(err)
		}
	}
	m.Tags = New(m.config(Config{Trusted: func(context.Context) []peer.ID { return append([]peer.ID{}, ids...) }, Lookup: m.lookup, Mirrors: m.ownMirrors}), h)
	t.Cleanup(func() {
		if err := errors.Join(m.Close(), h.Close()); err != nil {
			t.Error(err)
		}
	})
	return m
}

// TestOnlyTrustedNodesAreAsked: an answer comes from a trusted node, or there is none. A node that
// cannot answer is replaced by the next one.
func TestOnlyTrustedNodesAreAsked(t *testing.T) {
	a, b, liar := newMember(t), newMember(t), newMember(t)
	liar.answer = Answer{Digest: digest.FromString("a lie"), At: time.Now()}
	asker := newMember(t, a, b)
	if err := asker.host.Connect(t.Context(), peer.AddrInfo{ID: liar.host.ID(), Addrs: liar.host.Addrs()}); err != nil {
		t.Fatal(err)
	}
	for _, failing := range []*member{nil, a, b} {
		for _, m := range []*member{a, b} {
			m.mu.Lock()
			m.err = nil
			if m == failing {
				m.err = errors.New("unknown")
			}
			m.mu.Unlock()
		}
		got, err := asker.Ask(t.Context(), name, time.Hour)
		if err != nil || got.Digest != theirs || time.Since(got.At) < time.Minute {
			t.Errorf("%+v, %v", got, err)
		}
	}
	if _, err := asker.Ask(t.Context(), name, time.Second); !errors.Is(err, ErrUnknown) {
		t.Errorf("old answers: %v", err)
	}
	if _, err := newMember(t).Ask(t.Context(), name, time.Hour); !errors.Is(err, ErrUnknown) {
		t.Errorf("without trusted nodes: %v", err)
	}
	if liar.asked() != 0 {
		t.Error("a node was asked that is not trusted")
	}
}

func TestTagsFromAMirrorStayAmongHostsWithThatMirror(t *testing.T) {
	const a, b = "https://a.test", "https://b.test"
	const containerd, none = hostmirrors.Containerd, hostmirrors.NoRuntime
	teller := newMember(t)
	asker := newMember(t, teller)
	for _, row := range []struct {
		name          string
		teller, asker []string
		runtime, want hostmirrors.Runtime // of the asker's client; for which the teller looks the tag up
	}{
		{"only the asker has one", nil, []string{a}, containerd, none},
		{"the same in another order", []string{a, b}, []string{b, a}, containerd, containerd},
		{"the asker's client does not use them", []string{a}, []string{a}, none, none},
		{"the asker has none", []string{a}, nil, containerd, none},
		{"the asker lacks one", []string{a, b}, []string{a}, containerd, none},
	} {
		teller.setMirrors(row.teller)
		asker.setMirrors(row.asker)
		if _, err := asker.Recall(t.Context(), Question{name.For(row.runtime), time.Hour, Remembered}); err != nil {
			t.Fatalf("%s: %v", row.name, err)
		}
		teller.mu.Lock()
		if got := teller.lookups[len(teller.lookups)-1].Runtime; got != row.want {
			t.Errorf("%s: got the answer for %q, want that for %q", row.name, got, row.want)
		}
		teller.mu.Unlock()
	}
}

// TestAllAskTheSameNode: nodes that trust the same members ask the same one first.
func TestAllAskTheSameNode(t *testing.T) {
	a, b := newMember(t), newMember(t)
	for _, trusted := range [][]*member{{a, b}, {b, a}} {
		for range 2 {
			if _, err := newMember(t, trusted...).Ask(t.Context(), name, time.Hour); err != nil {
				t.Error(err)
			}
		}
	}
	if x, y := a.asked(), b.asked(); x+y != 4 || x != 0 && y != 0 {
		t.Errorf("%d and %d questions, want all at one node", x, y)
	}
}

// TestTagUseIsReportedOnce: the trusted nodes hear of a tag in use once, however often it is used.
func TestTagUseIsReportedOnce(t *testing.T) {
	a, b := newMember(t), newMember(t)
	user := newMember(t, a, b)
	for range 10 {
		user.Use(name, "", Current)
	}
	testkit.Eventually(t, "both nodes to hear of the tag", func() bool { return a.asked() == 1 && b.asked() == 1 })
	user.Use(Name{Registry: "registry.example", Repository: "team/app", Tag: "v2"}, "", Current)
	testkit.Eventually(t, "both nodes to hear of another tag", func() bool { return a.asked() == 2 && b.asked() == 2 })
}

// TestCloseEndsQuestions: Close does not wait for a registry that does not answer.
func TestCloseEndsQuestions(t *testing.T) {
	a := newMember(t)
	a.hang = true
	user := newMember(t, a)
	user.Use(name, "", Current)
	testkit.Eventually(t, "the question to arrive", func() bool { return a.asked() == 1 })
	if err := errors.Join(user.Close(), a.Close()); err != nil {
		t.Error(err)
	}
}

func TestInvalidMessages(t *testing.T) {
	for _, text := range []string{
		"", "{}", "[]", `{"registry":"r","repository":"a"}`, `{"registry":"r","repository":"a","tag":"t","max_age":-1}`,
		`{"registry":"r","repository":"a","tag":"` + strings.Repeat("t", maxName+1) + `"}`,
		`{"registry":"r","repository":"a","tag":"t","max_age":99999999999999}`,
		`{"x":"` + strings.Repeat("x", maxMessage) + `","registry":"r","repository":"a","tag":"t"}`,
	} {
		if n, _, err := readQuestion(strings.NewReader(text)); err == nil {
			t.Errorf("question %.60s: %v", text, n)
		}
	}
	good := `{"digest":"` + theirs.String() + `","age":1000}`
	if a, err := readReply(strings.NewReader(good), time.Now(), time.Second); err != nil || a.Digest != theirs {
		t.Errorf("%+v, %v", a, err)
	}
	for _, text := range []string{"", "{}", `{"digest":"sha256:1"}`, `{"digest":"` + theirs.String() + `","age":1001}`, `{"digest":"` + theirs.String() + `","age":-1}`} {
		if a, err := readReply(strings.NewReader(text), time.Now(), time.Second); err == nil {
			t.Errorf("reply %s: %+v", text, a)
		}
	}
}

// FuzzMessages checks that accepted questions and replies are within their bounds.
func FuzzMessages(f *testing.F) {
	f.Add(`{"registry":"r","repository":"a/b","tag":"t","max_age":1000}`)
	f.Add(`{"digest":"` + theirs.String() + `","age":5}`)
	f.Fuzz(func(t *testing.T, text string) {
		if n, _, err := readQuestion(strings.NewReader(text)); err == nil && (n.Registry == "" || len(n.String()) > 3*maxName+2 || n.MaxAge < 0) {
			t.Errorf("%q: %v %v", text, n, n.MaxAge)
		}
		now := time.Now()
		if a, err := readReply(strings.NewReader(text), now, time.Hour); err == nil && (a.Digest.Validate() != nil || a.At.After(now) || now.Sub(a.At) > time.Hour) {
			t.Errorf("%q: %+v", text, a)
		}
	})
}

// Questions about a registry that hangs leave room for those about others: the questions of peers,
// and those of Use.
func TestHangingRegistryLeavesRoomForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := mocknet.New()
		defer net.Close()
		h, err := net.GenPeer()
		if err != nil {
			t.Fatal(err)
		}
		var waiting, answered atomic.Int32
		tags := New(new(directory).config(Config{
			Trusted: func(context.Context) []peer.ID { return []peer.ID{h.ID()} },
			Lookup: func(ctx context.Context, q Question) (Answer, error) {
				if q.Name == name {
					answered.Add(1)
				} else {
					waiting.Add(1)
					<-ctx.Done()
				}
				return Answer{}, ctx.Err()
			},
		}), h)
		defer tags.Close()
		for i := range maxStreams {
			tags.Use(Name{Registry: "hangs.example", Repository: "app", Tag: fmt.Sprint(i)}, "", Current)
			go func() {
				_ = tags.answer(t.Context(), "peer", bytes.NewBufferString(`{"registry": "hangs.example", "repository": "app", "tag": "v1"}`))
			}()
		}
		tags.Use(name, "", Current)
		synctest.Wait()
		if waiting.Load() != maxLookups+maxTelling || answered.Load() != 1 {
			t.Errorf("%d questions wait, %d are answered", waiting.Load(), answered.Load())
		}
	})
}
