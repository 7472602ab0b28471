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
func (t *Tags) newQuestion(n names.Name, f form, k kind, maxAge time.Duration) question {
	mirrors := t.mirrors(n)
	return question{encodedName: encodeName(n).in(f), MaxAge: max(min(maxAge, longestAge), 0).Milliseconds(), Kind: k, Mirrors: mirrors[:min(len(mirrors), maxMirrors)]}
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
	if err == nil && r.Failed {
		err = errNotAsked
	}
	if err != nil {
		log.Debugw("trusted node does not answer about a tag", "ref", q.String(), "peer", to, "err", err)
	}
	return r, err
}

var errNotAsked = errors.New("the node could not ask the registry")

// askPeer returns the report of another node. A node of an earlier release may give several.
func (t *Tags) askPeer(ctx context.Context, id peer.ID, q names.Question) []names.Report {
	sent := t.newQuestion(q.Name, plainForm, kinds[q.Mode], q.MaxAge)
	sent.setLogin(q.Name, q.Login)
	r, err := t.send(ctx, id, sent)
	switch {
	case err != nil:
		return nil
	case q.Kind == names.Blob:
		return []names.Report{{Grants: r.Grants.Received(r.asked)}}
	case r.Report == nil:
		return t.askOldPeer(ctx, id, q, r)
	}
	rep, err := r.Report.decode(q.Name, r.asked)
	if err != nil {
		return nil
	}
	if q.Login != (names.Hash{}) {
		rep.Grants = r.Grants.Received(r.asked)
	}
	return []names.Report{t.checks.correct(id, q.Name, rep, time.Since(r.asked))}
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
		own.Opened = time.Time{} // a node is not the second witness of its own refusal
		return t.hear(ctx, id, n, own)
	}
	q := t.newsForOldPeer(n, own)
	q.News = encodeReport(own)
	q.AskAbility = true
	r, err := t.send(ctx, id, q)
	if err != nil {
		return err
	}
	if r.Report == nil {
		t.tellOldPeer(ctx, id, n, own, r)
		return nil
	}
	theirs, err := r.Report.decode(n, time.Now())
	if err != nil {
		return nil // the news has arrived
	}
	if r.Ability != learns {
		t.news.noteIfDropped(id, n, own, theirs)
	}
	if !own.Unchecked.IsZero() {
		t.checks.note(id, n, r)
	}
	return t.cfg.Resolver.HearReply(ctx, n, theirs)
}

// answer answers one question of a member.
func (t *Tags) answer(ctx context.Context, from peer.ID, s io.ReadWriter) error {
	var sent question
	if err := readMessage(s, maxMessage, &sent); err != nil {
		return err
	}
	began := time.Now()
	q, f, err := sent.decode()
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
	out := t.replyForOldPeer(q, f, rep)
	if sent.AskAbility {
		out.Ability = t.abilityFor(ctx, from, q.Name)
	}
	out.Took = time.Since(began)
	out.Report, out.Failed = encodeReport(rep), err != nil
	out.Grants = rep.Grants
	return json.NewEncoder(s).Encode(out)
}

func (t *Tags) reportFor(ctx context.Context, from peer.ID, q names.Question, sent question) (names.Report, error) {
	switch {
	case sent.AskBack:
		return names.Report{}, t.hearGrants(ctx, from, q)
	case q.Kind == names.Blob: // only its grants can be asked for
	case sent.News != nil:
		theirs, err := sent.News.decode(q.Name, time.Now())
		if err == nil {
			err = t.hear(ctx, from, q.Name, theirs)
		}
		return t.cfg.Resolver.Report(q.Name), err
	case sent.Kind == learn:
		_ = t.cfg.Resolver.Hear(ctx, q.Name, names.Report{Meaning: names.Meaning{At: time.Now().Add(-q.MaxAge)}})
	}
	if !t.mayAskAbout(ctx, from, q.Login) {
		q.Login = names.Hash{}
	}
	rep, err := t.cfg.Resolver.Answer(ctx, q)
	if errors.Is(err, names.ErrUnlisted) {
		t.askBack(ctx, from, q.Name) // earlier releases tell their news by this question
	}
	return rep, err
}

// hear takes the news of a member. An error means that the member should tell it again later.
func (t *Tags) hear(ctx context.Context, from peer.ID, n names.Name, theirs names.Report) error {
	err := t.cfg.Resolver.Hear(ctx, n, theirs)
	if err == nil && theirs.Digest != "" && theirs.Version != t.cfg.Resolver.Report(n).Version {
		t.askBack(ctx, from, n) // the registry cannot confirm a version from which the tag has moved
	}
	if err == nil || t.askBack(ctx, from, n) && !n.Model {
		return nil
	}
	if errors.Is(err, names.ErrUnlisted) {
		return nil // see retell.go
	}
	return err
}

// askBack adopts a member's own report about a name, if this node trusts that member. It is for
// news that this node cannot check with the registry. So a seed that has copied an image of an
// unlisted registry still knows the tag when the host has left.
func (t *Tags) askBack(ctx context.Context, from peer.ID, n names.Name) (learnt bool) {
	if !t.believes(ctx, from) {
		return false
	}
	for _, rep := range t.askOne(ctx, from, names.Question{Name: n, MaxAge: names.NewsInterval}) {
		t.cfg.Resolver.Adopt(n, rep)
		learnt = true
	}
	return learnt
}
