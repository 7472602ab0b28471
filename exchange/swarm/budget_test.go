package swarm

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

const testBudget = 1e6

// creditRequests returns the requests for credit among some actions, by their receivers.
func creditRequests(acts []Action) map[PeerID]AskCredit {
	asks := map[PeerID]AskCredit{}
	for _, a := range acts {
		if send, ok := a.(Send); ok {
			if ask, ok := send.Msg.(AskCredit); ok {
				asks[send.To] = ask
			}
		}
	}
	return asks
}

func allowedBytes(acts []Action) (n int64) {
	for _, a := range acts {
		if allow, ok := a.(Allow); ok && allow.For > 0 {
			n += allow.Bytes
		}
	}
	return n
}

// No blob is wanted here: the driver also needs credit for responses that it only passes on.
func TestKeeperThatHangsIsReplacedUntilItResponds(t *testing.T) {
	s := newScript(t)
	s.step(Member{ID: "far", Zone: "b", Seed: true})
	s.step(Member{ID: "seed", Zone: "a", Seed: true})
	first := creditRequests(s.step(CreditUsed{Budget: testBudget}))
	if len(first) != 1 || first["seed"].Bytes == 0 {
		t.Fatalf("asked %v, want the seed of our zone", first)
	}
	if allowedBytes(s.pass(creditTime)) == 0 {
		t.Fatal("no credit while the seed hangs")
	}
	late := Credit{Number: first["seed"].Number, Bytes: 1000}
	if n := allowedBytes(s.step(Received{From: "seed", Msg: late})); n > 0 {
		t.Errorf("%d bytes of a late credit count besides those of the next keeper", n)
	}
	acts := s.step(CreditUsed{Budget: testBudget})
	if creditRequests(acts)["seed"].Bytes == 0 || allowedBytes(acts) > 0 {
		t.Errorf("the seed is back, but not the keeper: %v", acts)
	}
	if allowedBytes(s.step(MemberLost{ID: "seed"})) == 0 {
		t.Error("no credit at once after the seed has died")
	}
}

func TestKeeperBooksOnlyForItsZoneAndNotFarAhead(t *testing.T) {
	s := newScript(t, "near")
	s.step(Member{ID: "far", Zone: "b"})
	ask := AskCredit{Bytes: MaxBlobSize, Budget: testBudget}
	if acts := s.step(Received{From: "far", Msg: ask}); len(acts) > 0 {
		t.Errorf("another zone gets %v", acts)
	}
	var booked int64
	for range 1000 {
		booked += s.step(Received{From: "near", Msg: ask})[0].(Send).Msg.(Credit).Bytes
	}
	if most := bytesAt(testBudget, catchUp+maxBooking+maxCredit); booked > most {
		t.Errorf("%d bytes are booked, want at most %d", booked, most)
	}
	s.pass(maxBooking + time.Second)
	if c := s.step(Received{From: "near", Msg: ask})[0].(Send).Msg.(Credit); c.Bytes == 0 || c.Wait > 0 {
		t.Errorf("after the flood: %+v", c)
	}
}

func TestSessionOutlastsAWaitForTheBudget(t *testing.T) {
	const size = 4 << 20
	s := newScript(t, "importer")
	none := NewBitmap(LayoutOf(size).Pieces())
	s.step(Member{ID: "seed", Zone: "a", Seed: true})
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: none})
	s.step(Received{From: "seed", Msg: Hello{Digest: s.d, Size: size, Have: none.Clone(), Want: true}})
	for range 2 * StallTime / noticeInterval {
		s.step(Received{From: "importer", Msg: BudgetSpent{}})
		for _, a := range s.pass(noticeInterval) {
			fetch, _ := a.(FetchOrigin)
			if _, givesUp := a.(GiveUp); givesUp || fetch.Why != FirstCopy {
				t.Fatalf("at %v: %+v", time.Duration(s.now), a)
			}
		}
	}
	if !s.c.Expects(s.d, false) || !s.c.Receives(OriginRef{Registry: "r", Repository: "x"}) {
		t.Error("clients are told to give up")
	}
}

// passWithBudget lets some seconds pass, in which a neighbour says that the budget is spent if spent is
// set. In each second the core also gets the events that each returns.
func (s *script) passWithBudget(seconds int64, spent bool, each func(second int64) []Event) (acts []Action) {
	s.step(Member{ID: "importer", Zone: "a"})
	for second := range seconds {
		events := each(second)
		if spent {
			events = append(events, Received{From: "importer", Msg: BudgetSpent{}})
		}
		for _, ev := range events {
			acts = append(acts, s.step(ev)...)
		}
		acts = append(acts, s.pass(time.Second)...)
	}
	return acts
}

func countActions[A Action](acts []Action) int {
	return countIf(acts, func(a Action) bool { _, ok := a.(A); return ok })
}

func TestImportThatWaitsForTheBudgetIsNotGivenUp(t *testing.T) {
	for _, spent := range []bool{false, true} {
		s := newScript(t)
		s.importFrom(4<<20, Member{ID: "office", Zone: "b", Seed: true, RTT: 30 * time.Millisecond})
		s.step(Received{From: "office", Msg: Have{Digest: s.d, Pieces: []Units{{First: 0, Count: 8}}}})
		acts := s.passWithBudget(10, spent, func(int64) []Event { return nil })
		if cancelled := countActions[CancelPiece](acts); (cancelled == 0) != spent {
			t.Errorf("budget spent: %t, and %d requests are cancelled", spent, cancelled)
		}
	}
}

func TestConnectionThatWaitsForTheBudgetIsNotReplaced(t *testing.T) {
	const size = 8 << 20
	for _, spent := range []bool{false, true} {
		s := newScript(t)
		s.want(size)
		s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})
		s.pass(time.Second)
		s.step(OriginSized{Digest: s.d, Fetch: 1, Size: size, Ranges: true})
		acts := s.passWithBudget(20, spent, func(second int64) []Event {
			return []Event{OriginProgressed{Digest: s.d, Fetch: 1, Bytes: second * 2000}}
		})
		if again := countActions[FetchOrigin](acts); (again == 0) != spent {
			t.Errorf("budget spent: %t, and %d more requests go to the origin", spent, again)
		}
	}
}

// In a large mesh, most hosts that wait for an importer are not its neighbours.
func TestNoticeOfASpentBudgetIsPassedOnInALargeMesh(t *testing.T) {
	for hops, passedOn := range map[uint8]bool{0: true, maxHops: false} {
		s := newScript(t, "importer", "neighbour")
		for i := range s.c.cfg.AskAll {
			s.step(Member{ID: PeerID(fmt.Sprint(i)), Zone: "a"})
		}
		s.want(-1)
		s.step(Received{From: "neighbour", Msg: Hello{Digest: s.d, Size: -1, Want: true}})
		acts := s.step(Received{From: "importer", Msg: BudgetSpent{Hops: hops}})
		if slices.Contains(acts, Action(Send{To: "neighbour", Msg: BudgetSpent{Hops: hops + 1}})) != passedOn {
			t.Errorf("after %d hops: %v", hops, acts)
		}
	}
}
