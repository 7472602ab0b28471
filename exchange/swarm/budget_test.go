package swarm

import (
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
