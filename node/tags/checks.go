package tags

import (
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// A witness that hears of a 403 or 412 checks whether the registry still allows another image of the
// repository. That happens only moments after the refusal. A later report of the witness is dated too
// early by the time that the question was under way, so the check may seem to have come first. But
// the reply to the news proves the order, and this node keeps that date to correct later reports.

// maxChecks is how many checks of witnesses a node remembers.
const maxChecks = 4096

// checks has the time at which the registry allowed a witness something of a repository, or a time before
// that. It is safe for concurrent use.
type checks struct {
	dates *lru.Cache[check, time.Time]
}

type check struct {
	witness peer.ID
	ref     oci.Ref
}

func newChecks() checks { return checks{lrucache.New[check, time.Time](maxChecks)} }

// note takes the date from the reply to news of a refusal, which has just come.
func (c checks) note(witness peer.ID, n names.Name, r reply) {
	made := r.asked
	if r.Took > 0 && r.Took <= time.Since(r.asked) {
		made = made.Add(r.Took)
	}
	theirs, err := r.Report.decode(n, made)
	key := check{witness, n.Ref}
	if known, _ := c.dates.Peek(key); err == nil && theirs.Opened.After(known) {
		c.dates.Add(key, theirs.Opened)
	}
}

// correct returns a report with the best known date of the permission in it. The date is off by at most the
// round trip of the question. If it differs more, the witness has forgotten its check, and maybe a refusal
// after it. If the report has such a refusal, nothing changes either, so that the two keep their order.
func (c checks) correct(witness peer.ID, n names.Name, rep names.Report, roundTrip time.Duration) names.Report {
	known, _ := c.dates.Get(check{witness, n.Ref})
	tooEarly := known.Sub(rep.Opened)
	if rep.Opened.After(rep.ClosedAt()) && tooEarly > 0 && tooEarly <= roundTrip {
		rep.Opened = known
	}
	return rep
}
