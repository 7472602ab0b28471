package tags

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/opencontainers/go-digest"
)

// Protocol is the libp2p protocol of the questions, which the package comment describes.
const Protocol = "/meshd/tag/1"

const (
	maxMessage = 2 << 10 // bytes
	maxName    = 255     // bytes of a registry, a repository or a tag
)

// question is a Question as it is sent.
type question struct {
	Registry   string `json:"registry"`
	Repository string `json:"repository"`
	Tag        string `json:"tag"`
	MaxAge     int64  `json:"max_age"` // ms
	Kind       Kind   `json:"kind,omitempty"`

	Mirrors []string `json:"mirrors,omitempty"` // of the node that asks, see Tags.mirrors
}

// reply is the answer to a question. The zero value means that the node cannot tell.
type reply struct {
	Digest  digest.Digest `json:"digest,omitempty"`
	Age     int64         `json:"age,omitempty"` // ms since the registry was asked
	Private bool          `json:"private,omitempty"`
}

var errMessage = errors.New("invalid message about a tag")

// readQuestion reads and checks a question. Lookup checks the names further.
func readQuestion(r io.Reader) (_ Question, mirrors []string, _ error) {
	var q question
	if err := json.NewDecoder(io.LimitReader(r, maxMessage)).Decode(&q); err != nil {
		return Question{}, nil, fmt.Errorf("%w: %w", errMessage, err)
	}
	for _, s := range []string{q.Registry, q.Repository, q.Tag} {
		if s == "" || len(s) > maxName {
			return Question{}, nil, errMessage
		}
	}
	age, ok := duration(q.MaxAge)
	if !ok {
		return Question{}, nil, errMessage
	}
	return Question{Name{Registry: q.Registry, Repository: q.Repository, Tag: q.Tag}, age, q.Kind}, q.Mirrors, nil
}

// readReply reads the reply to a question that was sent at asked. It fails if the reply is empty, or
// older than maxAge.
func readReply(r io.Reader, asked time.Time, maxAge time.Duration) (Answer, error) {
	var a reply
	if err := json.NewDecoder(io.LimitReader(r, maxMessage)).Decode(&a); err != nil {
		return Answer{}, fmt.Errorf("%w: %w", errMessage, err)
	}
	if a.Digest == "" {
		return Answer{}, ErrUnknown
	}
	age, ok := duration(a.Age)
	if !ok || age > maxAge || a.Digest.Validate() != nil {
		return Answer{}, errMessage
	}
	return Answer{Digest: a.Digest, Private: a.Private, At: asked.Add(-age)}, nil
}

// duration converts milliseconds of a message. It returns false if they are negative or more than a
// year.
func duration(ms int64) (time.Duration, bool) {
	const year = 365 * 24 * time.Hour
	return time.Duration(ms) * time.Millisecond, ms >= 0 && ms <= year.Milliseconds()
}

// askPeer sends a question to another node and reads the reply.
func (t *Tags) askPeer(ctx context.Context, id peer.ID, q Question) (a Answer, err error) {
	asked, mirrors := time.Now(), t.mirrors(q.Name)
	mirrors = mirrors[:min(len(mirrors), maxMirrors)]
	err = ask.Peer(ctx, t.host, id, Protocol, func(s io.ReadWriter) error {
		if err := json.NewEncoder(s).Encode(question{q.Registry, q.Repository, q.Tag, q.MaxAge.Milliseconds(), q.Kind, mirrors}); err != nil {
			return err
		}
		a, err = readReply(s, asked, q.MaxAge)
		return err
	})
	return a, err
}

// answer answers one question of a member.
func (t *Tags) answer(ctx context.Context, from peer.ID, s io.ReadWriter) error {
	q, mirrors, err := readQuestion(s)
	if err != nil {
		return err
	}
	release, ok := t.lookups.Try(q.Registry)
	if !ok {
		return fmt.Errorf("too many questions about %s at once", q.Registry)
	}
	defer release()
	var out reply
	q.Runtime = t.runtimeLike(q.Name, mirrors)
	a, err := t.cfg.Lookup(ctx, q)
	if errors.Is(err, ErrUnlisted) {
		a, err = t.askBack(ctx, from, q.Name)
	}
	if err == nil {
		t.announce(q.Name)
		out = reply{Digest: a.Digest, Private: a.Private, Age: time.Since(a.At).Milliseconds() + 1} // rounded up
	} else {
		log.Debugw("cannot tell a peer what a tag names", "ref", q.String(), "peer", from, "err", err)
	}
	return json.NewEncoder(s).Encode(out)
}

// askBack learns a tag from the node that uses it, if that node is believed. So a seed that has copied an
// image of an unlisted registry still knows the tag when the host has left.
func (t *Tags) askBack(ctx context.Context, from peer.ID, n Name) (Answer, error) {
	if t.cfg.Take == nil || len(t.cfg.Believed(ctx, []peer.AddrInfo{{ID: from}})) == 0 {
		return Answer{}, ErrUnlisted
	}
	a, err := t.askPeer(ctx, from, Question{n, useInterval, Remembered})
	if err == nil {
		t.cfg.Take(n, a)
	}
	return a, err
}
