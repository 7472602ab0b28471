package tags

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/mirror/names"
)

// Nodes of earlier releases send and read no reports. They answer each form of a name with a digest
// and its age, and know nothing of refusals.

// askOldPeer asks about the other forms of a name. first is the reply about plainForm.
func (t *Tags) askOldPeer(ctx context.Context, id peer.ID, q names.Question, first reply) (reports []names.Report) {
	for _, f := range t.formsOf(q.Name) {
		r := first
		switch {
		case f == missingForm:
			r, _ = t.send(ctx, id, t.newQuestion(q.Name, f, remembered, q.MaxAge))
		case f == vouchedForm && q.Mode == names.Current:
			continue
		case f == vouchedForm && q.Mode == names.Deleted:
			r, _ = t.send(ctx, id, t.newQuestion(q.Name, f, pinned, longestAge))
		case f == vouchedForm:
			r, _ = t.send(ctx, id, t.newQuestion(q.Name, f, held, longestAge))
		}
		target, age := decodeTarget(q.Name, r.Digest), time.Duration(r.Age)*time.Millisecond
		if r.Digest == "" || !fits(q.Name, target) || r.Age < 0 || r.Age > longestAge.Milliseconds() {
			continue
		}
		rep := names.Report{Meaning: names.Means(target, r.asked.Add(-age), f != vouchedForm), Vouched: f == vouchedForm, Private: r.Private}
		if rep.Vouched && age > pinAge-time.Hour {
			rep.At, rep.Pinned = time.Time{}, true
		}
		reports = append(reports, rep)
	}
	return reports
}

// newsForOldPeer returns the question that stands for news at a node of an earlier release. It
// makes that node learn a public name. For any other name, it only asks what that node remembers.
func (t *Tags) newsForOldPeer(n names.Name, own names.Report) question {
	if own.At.IsZero() || own.PublicAt.IsZero() && !n.Model {
		return t.newQuestion(n, plainForm, remembered, longestAge)
	}
	f, _ := publicForm(n, own.Target)
	return t.newQuestion(n, f, current, time.Since(own.At)+names.NewsInterval)
}

// tellOldPeer makes a node of an earlier release ask the registry again, if its reply contradicts
// the news.
func (t *Tags) tellOldPeer(ctx context.Context, id peer.ID, n names.Name, own names.Report, r reply) {
	f, d := publicForm(n, own.Target)
	agrees := r.Digest == d && !own.PublicAt.IsZero() || n.Model && d == "" && own.ClosedAt().IsZero()
	if r.Digest != "" && !agrees {
		since := min(time.Since(own.At), time.Since(own.Refused), time.Since(own.ClosedAt()))
		_, _ = t.send(ctx, id, t.newQuestion(n, f, current, since))
	}
	if own.PublicAt.IsZero() && own.Digest != "" && slices.Contains(t.formsOf(n), vouchedForm) {
		if r, _ := t.send(ctx, id, t.newQuestion(n, vouchedForm, learn, names.NewsInterval)); r.Digest != "" && r.Digest != own.Digest {
			_, _ = t.send(ctx, id, t.newQuestion(n, vouchedForm, learn, 0))
		}
	}
}

// replyForOldPeer returns the part of a report that a node of an earlier release can read.
func (t *Tags) replyForOldPeer(q names.Question, asked form, rep names.Report) reply {
	age := func(at time.Time) int64 { return time.Since(at).Milliseconds() + 1 } // rounded up
	switch f, d := publicForm(q.Name, rep.Target); {
	case d == "":
	case asked == f && !rep.PublicAt.IsZero() && q.Kind != names.Manifest:
		return reply{Digest: d, Age: age(rep.PublicAt)}
	case asked != vouchedForm || !rep.Vouched || rep.Missing:
	case q.Mode != names.Deleted && t.cfg.Resolver.StillCounts(rep.Meaning):
		return reply{Digest: d, Age: age(rep.At), Private: rep.Private}
	case rep.Pinned:
		return reply{Digest: d, Age: pinAge.Milliseconds(), Private: rep.Private}
	}
	return reply{}
}
