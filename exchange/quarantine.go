package exchange

import (
	"cmp"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// quarantine is the list of peers that the core asks for no pieces for a while. This node also
// refuses the requests and attestations of some of them (ban.refuse).
type quarantine struct {
	admit func(peer.ID) bool // Config.Admit

	mu    sync.Mutex
	peers map[peer.ID]ban
}

type ban struct {
	refuse bool
	until  time.Time
	why    swarm.Failure
}

// set puts a peer into quarantine for d. If d is not positive, set ends the peer's quarantine.
func (q *quarantine) set(a swarm.Quarantine, d time.Duration) {
	id := peer.ID(a.Peer)
	q.mu.Lock()
	defer q.mu.Unlock()
	if d <= 0 {
		log.Infow("quarantine of peer ended early: there is no other peer", "peer", id)
		delete(q.peers, id)
		return
	}
	log.Warnw("peer quarantined", "peer", id, "dur", d, "err", failureText(a.Why))
	if q.peers == nil {
		q.peers = make(map[peer.ID]ban)
	}
	q.peers[id] = ban{until: time.Now().Add(d), why: a.Why, refuse: a.Refuse}
}

// refuses reports whether a peer's requests and attestations are refused.
func (q *quarantine) refuses(id peer.ID) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	b, ok := q.peers[id]
	if ok && time.Now().After(b.until) {
		delete(q.peers, id)
		return false
	}
	return ok && b.refuse
}

// list returns the peers in quarantine, in no order.
func (q *quarantine) list() []Quarantined {
	q.mu.Lock()
	defer q.mu.Unlock()
	out := []Quarantined{}
	now := time.Now()
	for id, b := range q.peers {
		if now.Before(b.until) {
			out = append(out, Quarantined{Peer: id, Until: b.until, Why: failureText(b.why)})
		}
	}
	return out
}

// allowed reports whether Config.Admit lets a peer be a member, and no quarantine makes this node
// refuse the peer's requests.
func (q *quarantine) allowed(id peer.ID) bool { return q.admit(id) && !q.refuses(id) }

var failureTexts = map[swarm.Failure]string{
	swarm.FailedBusy:         "busy",
	swarm.FailedTimeout:      "time-outs",
	swarm.FailedReset:        "connections cut",
	swarm.FailedNotFound:     "pieces missing",
	swarm.FailedProtocol:     "protocol broken",
	swarm.FailedHash:         "bytes do not match their attested hash",
	swarm.FailedDistrusted:   "distrusted attester",
	swarm.FailedAttestation:  "signed hashes proved wrong",
	swarm.FailedFalseHave:    "advertises pieces that it does not have",
	swarm.FailedUnresponsive: "accepts requests and sends nothing",
	swarm.FailedSlow:         "sends far slower than other peers",
	swarm.FailedWrongSize:    "told wrong sizes of blobs",
}

func failureText(f swarm.Failure) string { return cmp.Or(failureTexts[f], "unknown") }

func logSilent(a swarm.Silent) {
	if a.Over {
		log.Infow("silent peer answers again", "peer", peer.ID(a.Peer))
		return
	}
	log.Infow("peer does not answer, others take over its work", "peer", peer.ID(a.Peer))
}
