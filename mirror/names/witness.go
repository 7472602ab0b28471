package names

import (
	"context"
	"errors"
	"slices"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/oci"
)

// Mode says from which source a node answers a Question.
type Mode uint8

// The modes.
const (
	Remembered Mode = iota // from memory; all trusted nodes are asked
	Deleted                // the same, but the node checks that a pinned image is deleted
	Current                // from the registry, if memory is older than MaxAge; one node is enough
)

// Question asks trusted nodes about a name.
type Question struct {
	Name
	Mode   Mode
	MaxAge time.Duration // of a public response
	// Login is the slow hash of the credentials whose grants are asked for, or zero.
	Login Hash
	// Optional means that the client can do without a report, so it waits only briefly for one.
	Optional bool
}

// cachedReports has the reports that the trusted nodes have given for one question.
type cachedReports struct {
	at      time.Time
	reports []Report
}

// recall asks the trusted nodes what they remember, adopts that, and returns their reports, the
// newest first. With reuse, the reports of the last few seconds will do.
func (r *Resolver) recall(ctx context.Context, q Question, reuse bool) []Report {
	key := Question{Name: q.Name, Mode: q.Mode, Login: q.Login}
	if last, _ := r.recalls.Get(key); reuse && age(last.at) < OutageTTL {
		return last.reports
	}
	if !r.mesh().Content.AnyConnected(ctx) && !r.Vouches(q.Ref) {
		return nil
	}
	q.MaxAge = r.cfg.maxAge()
	reports := r.mesh().Witnesses.Ask(ctx, q)
	slices.SortStableFunc(reports, newestFirst)
	for _, rep := range reports {
		r.Adopt(q.Name, rep)
		r.grants.Adopt(q.Login, rep.Grants)
	}
	if q.Mode == Remembered && r.Vouches(q.Ref) {
		r.renewOwnReport(ctx, q, reports)
	}
	if ctx.Err() == nil {
		r.recalls.Add(key, cachedReports{time.Now(), reports})
	}
	return reports
}

func newestFirst(a, b Report) int { return b.At.Compare(a.At) }

// renewOwnReport replaces this node's report, if it is among the reports, after the node has
// adopted the others. So the first request of a pull gets the same reports as the later ones, and
// an outage check gets the same reports as the pull would.
func (r *Resolver) renewOwnReport(ctx context.Context, q Question, reports []Report) {
	i := slices.IndexFunc(reports, func(rep Report) bool { return rep.Own })
	if i < 0 {
		return
	}
	renewed, err := r.Answer(ctx, q)
	if err != nil {
		return
	}
	renewed.From = reports[i].From
	renewed.Own = true
	reports[i] = renewed
	slices.SortStableFunc(reports, newestFirst)
}

// askWitness returns the version that a public name had at most maxAge ago. A trusted node asks
// the registry if need be. ok is false if no trusted node knows, or if this node has a newer
// response.
func (r *Resolver) askWitness(ctx context.Context, n Name, maxAge time.Duration) (m Meaning, ok bool) {
	for _, rep := range r.mesh().Witnesses.Ask(ctx, Question{Name: n, Mode: Current, MaxAge: max(maxAge, 0)}) {
		r.Adopt(n, rep)
		m = r.newestVersion(n)
		public := !rep.PublicAt.IsZero() && !m.PublicAt.IsZero()
		ok = public && m.Version == rep.Version && m.Digest != ""
	}
	return m, ok
}

// namedBy returns the first node that has reported a version of a tag.
func namedBy(n Name, m Meaning, reports []Report) string {
	for _, rep := range EachVersion(reports...) {
		if n.Kind == Tag && rep.isSameVersion(m) {
			return rep.From
		}
	}
	return ""
}

// ErrUnlisted means that other nodes may not make this one ask a registry.
var ErrUnlisted = errors.New("the registry is neither allowed nor used on this host")

// Answer answers another node's question about a valid name. It never asks other nodes.
func (r *Resolver) Answer(ctx context.Context, q Question) (Report, error) {
	if q.Model {
		r.saveLists()
	}
	rep := r.SharedReport(q.Name)
	// A node asks for a Current manifest only if it cannot download that manifest itself.
	download := q.Mode == Current && q.Kind == Manifest && !r.hasPublicCopy(q.Name)
	lacksTarget := rep.Digest == "" && !rep.Missing
	outdated := q.Mode == Current && (age(rep.PublicAt) > q.MaxAge || lacksTarget)
	if download || outdated {
		query := headOf(anonymous, q.Name, peer)
		query.Head = !download
		query.tokenSince = time.Now().Add(-q.MaxAge)
		if err := r.askForPeer(ctx, query); err != nil {
			return Report{}, err
		}
		rep = r.SharedReport(q.Name)
	}
	if q.Mode != Current && r.Vouches(q.Ref) {
		pins := r.mesh().Pins.List()
		r.vouchFor(q.Name, &rep, pins)
		for i := range rep.Earlier {
			r.vouchFor(q.Name, &rep.Earlier[i], pins)
		}
	}
	for _, version := range EachVersion(rep) {
		if q.Mode == Deleted && version.Pinned && !r.isDeleted(ctx, q.Name, version.Private) {
			return r.SharedReport(q.Name), nil
		}
	}
	if q.Login != (Hash{}) {
		r.addGrants(q, &rep)
	}
	return rep, nil
}

// MayAskForPeer reports whether the registry of a repository is Listed, or this node has
// already got public names from it.
func (r *Resolver) MayAskForPeer(ref oci.Ref) bool {
	return r.Listed(ref) || r.usedRegistries.Contains(ref.Registry)
}

// askForPeer puts an anonymous query to the registry, for a node that waits for the response. A
// refusal is no error.
func (r *Resolver) askForPeer(ctx context.Context, q Query) error {
	if !r.MayAskForPeer(q.Ref) {
		return ErrUnlisted
	}
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	go r.leaveIfBlocked(ctx, q.Ref, func() { leave(errUnreached) })
	if err := r.refresh(ctx, q); isSilence(err) || ctx.Err() != nil {
		return err
	}
	return nil
}

// refresh asks the registry about a name of any kind, so that its response is recorded.
func (r *Resolver) refresh(ctx context.Context, q Query) (err error) {
	if subject, ok := q.Subject(); ok {
		defer r.passOnNewList(q, r.SharedReport(q.Name).Meaning)
		if _, reader := r.ledger.own(q.Auth, subject); !reader {
			head := headOf(q.Auth, subject, q.by) // tells what a 404 means
			head.background = q.background
			head.tokenSince = q.tokenSince
			if _, err := r.ask(ctx, head); q.background && oci.IsLimit(err) {
				return err
			}
		}
	}
	switch {
	case q.Model:
		_, err = r.askHub(ctx, q.caller(), q.Tag)
	case q.Kind == Referrers:
		q.Accept = v1.MediaTypeImageIndex
		_, err = r.askList(ctx, q)
	default:
		_, err = r.fromRegistry(ctx, q)
	}
	return err
}
