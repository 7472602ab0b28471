package tags

import (
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// A witness that hears of a 403 or 412 checks whether the registry still allows another image of
// the repository. That happens only moments after the refusal. When the witness later sends a
// report, this node dates it too early, by the time that the question was under way. So the check
// may seem to have come before the refusal. But the witness's reply to the news proves the true
// order, and this node keeps the date from that reply to correct later reports.

// maxChecks is how many checks of witnesses a node remembers.
const maxChecks = 4096

// checks remembers when the registry last allowed each witness to read a repository. A date may be too
// early, but never too late. It is safe for concurrent use.
type checks struct {
	dates *lru.Cache[check, time.Time]
}

type check struct {
	witness peer.ID
	ref     oci.Ref
}

func newChecks() checks { return checks{lrucache.New[check, time.Time](maxChecks)} }

// note records the date of a witness's check. r is its reply to news of a refusal, and has just arrived.
func (c checks) note(witness peer.ID, n names.Name, r reply) {
	made := r.asked // the earliest time at which the witness can have written the reply
	if r.Took > 0 && r.Took <= time.Since(r.asked) {
		made = made.Add(r.Took)
	}
	theirs, err := r.Report.decode(n, made)
	if err != nil {
		return
	}
	key := check{witness, n.Ref}
	known, _ := c.dates.Peek(key)
	if theirs.Opened.After(known) {
		c.dates.Add(key, theirs.Opened)
	}
}

// correct moves the permission in a report forward to the date of the witness's check. It leaves the report
// as it is in two cases:
//
//   - The report has a later refusal. The permission must not overtake that.
//   - The dates differ by more than the round trip of the question. Then the witness has forgotten its
//     check, and perhaps a later refusal too.
func (c checks) correct(witness peer.ID, n names.Name, rep names.Report, roundTrip time.Duration) names.Report {
	known, _ := c.dates.Get(check{witness, n.Ref})
	tooEarly := known.Sub(rep.Opened)
	if rep.Opened.After(rep.ClosedAt()) && tooEarly > 0 && tooEarly <= roundTrip {
		rep.Opened = known
	}
	return rep
}
