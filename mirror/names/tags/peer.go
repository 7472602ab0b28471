package tags

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/names"
)

// newQuestion returns a question about a name.
func (t *Tags) newQuestion(n names.Name, k kind, maxAge time.Duration) question {
	mirrors := t.mirrors(n)
	return question{encodedName: encodeName(n), MaxAge: max(min(maxAge, longestAge), 0).Milliseconds(), Kind: k, Mirrors: mirrors[:min(len(mirrors), maxMirrors)]}
}

// send sends a question to another node and reads the reply.
func (t *Tags) send(ctx context.Context, to peer.ID, q question) (r reply, err error) {
	err = t.network.Ask(ctx, to, func(s io.ReadWriter) error {
		r.asked = time.Now()
		if err := json.NewEncoder(s).Encode(q); err != nil {
			return err
		}
		if q.Login != (names.Hash{}) {
			return readMessage(s, maxGrantsReply, &r)
		}
		return readMessage(s, maxMessage, &r)
	})
	if err == nil && (r.Failed || r.Report == nil) {
		err = errNotAsked
	}
	if err != nil {
		log.Debugw("trusted node does not answer about a tag", "ref", q.String(), "peer", to, "err", err)
	}
	return r, err
}

var errNotAsked = errors.New("the node could not ask the registry")

// askPeer returns the report of another node.
func (t *Tags) askPeer(ctx context.Context, id peer.ID, q names.Question) (names.Report, error) {
	sent := t.newQuestion(q.Name, kinds[q.Mode], q.MaxAge)
	sent.Login = q.Login
	r, err := t.send(ctx, id, sent)
	if err != nil {
		return names.Report{}, err
	}
	rep, err := r.Report.decode(q.Name, r.asked)
	rep.RoundTrip = time.Since(r.asked)
	if q.Login != (names.Hash{}) {
		rep.Grants = r.Grants.Received(r.asked)
	}
	return rep, err
}

// tellPeer tells a node, which may be this one, what this node knows about a topic now.
func (t *Tags) tellPeer(ctx context.Context, id peer.ID, about topic) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if about.login != (names.Hash{}) {
		return t.tellGrants(ctx, id, about)
	}
	n := about.Name
	own := t.cfg.Resolver.Report(n)
	if id == t.network.ID() {
		return t.hear(ctx, n, own)
	}
	q := t.newQuestion(n, remembered, longestAge)
	q.News = encodeReport(own)
	q.AskAbility = true
	r, err := t.send(ctx, id, q)
	if err != nil {
		return err
	}
	theirs, err := r.Report.decode(n, time.Now())
	if err != nil {
		return nil // the news has arrived
	}
	if r.Ability != learns {
		t.news.noteIfDropped(id, n, own, theirs)
	}
	return t.cfg.Resolver.HearReply(ctx, n, theirs)
}

// answer answers one question of a member.
func (t *Tags) answer(ctx context.Context, from peer.ID, s io.ReadWriter) error {
	var sent question
	if err := readMessage(s, maxMessage, &sent); err != nil {
		return err
	}
	q, err := sent.decode()
	if err != nil {
		return err
	}
	release, ok := t.lookups.Try(q.Registry)
	if !ok {
		return fmt.Errorf("too many questions about %s at once", q.Registry)
	}
	defer release()
	q.Runtime = t.runtimeLike(q.Name, sent.Mirrors)
	rep, err := t.reportFor(ctx, from, q, sent)
	if err != nil {
		log.Debugw("cannot tell a peer what a tag names", "ref", q.String(), "peer", from, "err", err)
	} else if !rep.At.IsZero() && q.Kind != names.Blob {
		t.announce(q.Name)
	}
	out := reply{Report: encodeReport(rep), Failed: err != nil, Grants: rep.Grants}
	if sent.AskAbility {
		out.Ability = t.abilityFor(q.Name)
	}
	return json.NewEncoder(s).Encode(out)
}

func (t *Tags) reportFor(ctx context.Context, from peer.ID, q names.Question, sent question) (names.Report, error) {
	switch {
	case sent.AskBack:
		return names.Report{}, t.hearGrants(ctx, from, q)
	case sent.News != nil:
		theirs, err := sent.News.decode(q.Name, time.Now())
		if err == nil {
			err = t.hear(ctx, q.Name, theirs)
		}
		return t.cfg.Resolver.Report(q.Name), err
	}
	if !t.mayAskAbout(ctx, from, q.Login) {
		q.Login = names.Hash{}
	}
	return t.cfg.Resolver.Answer(ctx, q)
}

// hear takes the news of a member. An error means that the member should tell it again later.
func (t *Tags) hear(ctx context.Context, n names.Name, theirs names.Report) error {
	err := t.cfg.Resolver.Hear(ctx, n, theirs)
	if errors.Is(err, names.ErrUnlisted) {
		return nil // see retell.go
	}
	return err
}
