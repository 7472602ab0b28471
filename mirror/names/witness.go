package names

import (
	"context"
	"errors"
	"fmt"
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
	Watched                // the same for a periodic check, which does not move a tag's record
)

// AsksRegistry reports whether a node may have to ask the registry in this mode.
func (m Mode) AsksRegistry() bool { return m == Current || m == Watched }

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

// recall asks the trusted nodes what they remember, and returns their reports, the newest first. With
// reuse, the reports of the last few seconds will do. Only shared grants are stored.
func (r *Resolver) recall(ctx context.Context, q Question, reuse bool) []Report {
	key := Question{Name: q.Name, Mode: q.Mode, Login: q.Login}
	if last, _ := r.recalls.Get(key); reuse && age(last.at) < OutageTTL {
		return last.reports
	}
	if !r.mayRecall(q.Ref) || !r.mesh().Content.AnyConnected(ctx) && !r.Vouches(q.Ref) {
		return nil
	}
	q.MaxAge = r.cfg.maxAge()
	reports := r.mesh().Witnesses.Ask(ctx, q)
	slices.SortStableFunc(reports, func(a, b Report) int { return b.At.Compare(a.At) })
	for _, rep := range reports {
		r.grants.Adopt(q.Login, rep.Grants)
	}
	if ctx.Err() == nil {
		r.recalls.Add(key, cachedReports{time.Now(), reports})
	}
	return reports
}

// askWitness returns the version that a public name had at most q.MaxAge ago. A trusted node asks
// the registry if need be. ok is false if no trusted node knows, or if this node has a newer
// response.
func (r *Resolver) askWitness(ctx context.Context, q Question) (m Resolution, ok bool) {
	q.MaxAge = max(q.MaxAge, 0)
	reports := r.mesh().Witnesses.Ask(ctx, q)
	for _, rep := range reports {
		isNewest := r.newestVersion(q.Name).merge(rep.Resolution).isSameVersion(rep.Resolution)
		hasContent := rep.Digest != "" || rep.Missing
		if isNewest && hasContent && r.outlastsRefusals(anonymous, q.Name, rep.Resolution, reports) {
			return rep.Resolution, true
		}
	}
	return Resolution{}, false
}

// namedBy returns the first node that has reported a version.
func namedBy(m Resolution, reports []Report) string {
	for _, rep := range WithPins(reports...) {
		if rep.isSameVersion(m) {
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
	if q.Mode.AsksRegistry() {
		return r.answerCurrent(ctx, q)
	}
	if q.Kind == Blob {
		r.coverStored(q.Ref)
	}
	r.migratePlatform(ctx, q.Name)
	rep := r.SharedReport(q.Name)
	if r.Vouches(q.Ref) && q.Kind != Blob {
		pins := r.mesh().Pins.List()
		r.vouchFor(q.Name, &rep, pins)
		if rep.Pin != nil {
			r.vouchFor(q.Name, rep.Pin, pins)
		}
	}
	versions := WithPins(rep)
	pinned := slices.IndexFunc(versions, func(version Report) bool { return version.Pinned })
	if q.Mode == Deleted && pinned >= 0 && !r.isDeleted(ctx, q.Name, versions[pinned].Private) {
		return r.SharedReport(q.Name), nil
	}
	if q.Login != (Hash{}) {
		r.addGrants(q, &rep)
	}
	return rep, nil
}

// answerCurrent reports the registry's last response for a public name, and asks the registry if that
// is too old.
func (r *Resolver) answerCurrent(ctx context.Context, q Question) (Report, error) {
	if err := r.makeCurrent(ctx, q); err != nil {
		return Report{}, err
	}
	m := r.disclose(q.Name, r.newestVersion(q.Name))
	if q.Mode == Current && !m.PublicAt.IsZero() {
		r.move(q.Name, m.Version)
	}
	return Report{Resolution: m, Refusals: refusalsOf(q.Name, r.ledger.sharedRefusal)}, nil
}

// makeCurrent asks the registry if this node cannot answer q yet. Questions that have found the same
// record share one call. That call checks again, because the previous one may have just ended.
func (r *Resolver) makeCurrent(ctx context.Context, q Question) error {
	question := fmt.Sprintln("current", q.Key(), q.MaxAge, r.newestVersion(q.Name).PublicAt)
	if _, needed := r.queryFor(q); !needed {
		return nil
	}
	_, err := Share(ctx, r, Caller{Ref: q.Ref}, question, func(ctx context.Context) (any, error) {
		query, needed := r.queryFor(q)
		if !needed {
			return nil, nil
		}
		return nil, r.askForPeer(ctx, query)
	})
	return err
}

// queryFor returns the query to the registry that answers q. needed is false if this node knows
// enough without it.
func (r *Resolver) queryFor(q Question) (query Query, needed bool) {
	m := r.disclose(q.Name, r.newestVersion(q.Name))
	// A node asks for a manifest only if it cannot download that manifest itself.
	download := q.Kind == Manifest && !r.hasPublicCopy(q.Name)
	lacksTarget := m.Digest == "" && !m.Missing
	query = headOf(anonymous, q.Name, peer)
	query.Head = !download
	query.tokenSince = time.Now().Add(-q.MaxAge)
	return query, download || lacksTarget || age(m.PublicAt) > q.MaxAge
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
		defer r.passOnNewList(q, r.SharedReport(q.Name).Resolution)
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
		_, err = r.askHub(ctx, q)
	case q.Kind == Referrers:
		q.Accept = v1.MediaTypeImageIndex
		_, err = r.askList(ctx, q)
	default:
		_, err = r.fromRegistry(ctx, q)
	}
	return err
}
