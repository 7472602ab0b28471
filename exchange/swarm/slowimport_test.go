package swarm

import (
	"slices"
	"testing"
	"time"
)

// importFrom makes the node an importer of a blob of which its far peers have nothing yet. It adds
// a peer in a third zone.
func (s *script) importFrom(size int64, peers ...Member) {
	peers = append(peers, Member{ID: "third", Zone: "north", RTT: peers[0].RTT})
	none := NewBitmap(LayoutOf(size).Pieces())
	for _, m := range peers {
		s.step(m)
	}
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: none.Clone()})
	for _, m := range peers {
		s.step(Received{From: m.ID, Msg: Members{Digest: s.d, Peers: []MemberRef{{ID: "me", Zone: s.c.cfg.Zone}}}})
		s.step(Received{From: m.ID, Msg: Hello{Digest: s.d, Size: size, Have: none.Clone(), Want: true}})
	}
}

func requestedFrom(peer PeerID, acts []Action) (pieces []PieceIndex) {
	for _, a := range acts {
		if r, ok := a.(RequestPiece); ok && r.To == peer {
			pieces = append(pieces, r.Piece)
		}
	}
	return pieces
}

func TestSlowImportMovesToAQuickerPeer(t *testing.T) {
	const size, rtt = 64 << 20, 30 * time.Millisecond
	for name, row := range map[string]struct {
		rate         int64 // of the site, in bytes a second
		tried, moves bool
	}{
		"the site sends nothing":       {0, true, true},
		"the site sends slowly":        {80e3, true, true},
		"the piece is well on its way": {400e3, true, false},
		"the other peer is untried":    {0, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			s.importFrom(size, Member{ID: "office", Zone: "b", Seed: true, RTT: rtt}, Member{ID: "site", Zone: "c", RTT: rtt})
			offer := func(from PeerID, p uint32) []Action {
				acts := s.step(Received{From: from, Msg: Have{Digest: s.d, Pieces: []Units{{First: p, Count: 1}}}})
				return append(acts, s.pass(tickInterval)...)
			}
			offer("third", 9)
			if row.tried {
				offer("office", 0)
				s.step(PieceArrived{Digest: s.d, Piece: 0, From: "office", Took: tickInterval})
			}
			if len(requestedFrom("site", offer("site", 1))) != 1 {
				t.Fatal("the site is not asked")
			}
			acts := offer("office", 1)
			for tenth := range int64(10) {
				if row.rate > 0 {
					s.step(PieceStarted{Digest: s.d, Piece: 1, From: "site"})
					s.step(PieceProgressed{Digest: s.d, Piece: 1, From: "site", Bytes: row.rate * tenth / 10})
				}
				acts = append(acts, s.pass(time.Second/10)...)
			}
			asked := len(requestedFrom("office", acts)) > 0
			cancelled := slices.Contains(acts, Action(CancelPiece{To: "site", Digest: s.d, Piece: 1}))
			timed := s.c.pathFrom(s.c.member("site")).took > 0
			if asked != row.moves || cancelled != row.moves || timed != row.moves {
				t.Errorf("office asked: %v, site cancelled: %v, its path timed: %v; want %v", asked, cancelled, timed, row.moves)
			}
		})
	}
}
