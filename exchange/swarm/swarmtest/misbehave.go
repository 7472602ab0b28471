package swarmtest

import (
	"time"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// blockAll answers a message in the way that BlocksAll and TrickleRate describe: the node says
// that it has all pieces and denies every claim.
func (nd *Node) blockAll(from *Node, m swarm.Message) {
	n := nd.net
	full := swarm.Hello{Digest: n.Digest, Size: n.Size, Have: swarm.FullBitmap(swarm.LayoutOf(n.Size).Pieces())}
	var answers []swarm.Message
	switch m := m.(type) {
	case swarm.Hello:
		full.Reply = true
		if !m.Reply {
			answers = append(answers, full)
		}
	case swarm.AskSeed:
		answers = append(answers, full)
	case swarm.Join:
		answers = append(answers, swarm.Members{Digest: n.Digest, Peers: []swarm.MemberRef{{ID: nd.ID, Zone: nd.Zone}}}, full)
	case swarm.Claim:
		if m.State == swarm.ClaimWant {
			v := swarm.Verdict{Digest: n.Digest, Scope: m.Scope}
			for _, u := range m.Units {
				v.Denied = append(v.Denied, swarm.Denial{Units: u, Holder: nd.ID, Done: true})
			}
			answers = append(answers, v)
		}
	}
	for _, a := range answers {
		n.after(n.latency(nd, from), func() { from.Step(swarm.Received{From: nd.ID, Msg: a}) })
	}
}

// refuseAll returns how a node with BlocksAll refuses a piece request: alternately because it is
// busy and because it does not have the piece.
func (nd *Node) refuseAll(n *Net) (why swarm.Failure, wait time.Duration, load uint8) {
	if n.transfers%2 == 0 {
		return swarm.FailedBusy, 30 * time.Second, 255
	}
	return swarm.FailedNotFound, 0, 0
}
