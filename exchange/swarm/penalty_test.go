package swarm

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// recordCore returns a core that knows one other member, and a function that lets some time pass
// and then hands the core an event.
func recordCore() (*Core, func(after time.Duration, ev Event) []Action) {
	cfg := DefaultConfig()
	cfg.Self, cfg.Zone = "me", "a"
	c := New(cfg, 1)
	var now Time
	step := func(after time.Duration, ev Event) []Action {
		now = now.Add(after)
		return c.Step(now, ev, nil)
	}
	step(time.Second, Member{ID: "liar", Zone: "a"})
	return c, step
}

// A quarantine outlasts a reconnect, and ends when its time is over.
func TestQuarantineSurvivesReconnect(t *testing.T) {
	for _, why := range []Failure{FailedProtocol, FailedHash} {
		c, step := recordCore()
		c.members.penalise("liar", why)
		out := func() (distrusted, isolated bool) {
			return c.distrusted(c.member("liar")), c.isolated(c.member("liar"))
		}
		distrusted, isolated := out()
		if !distrusted {
			t.Fatalf("%v: not in quarantine", why)
		}
		step(time.Second, MemberLost{ID: "liar"})
		step(time.Second, Member{ID: "liar", Zone: "a"})
		if u, i := out(); u != distrusted || i != isolated {
			t.Errorf("%v: after a reconnect distrusted %v, isolated %v; before %v, %v", why, u, i, distrusted, isolated)
		}
		step(time.Minute, Tick{})
		if u, i := out(); u || i {
			t.Errorf("%v: quarantine does not end", why)
		}
	}
}

// A peer keeps its penalty points when it reconnects, and each quarantine lasts twice as long as
// the one before. After two hours without one, quarantines are short again.
func TestPenaltySurvivesReconnect(t *testing.T) {
	c, step := recordCore()
	again := func(after time.Duration) {
		step(0, MemberLost{ID: "liar"})
		step(after, Member{ID: "liar", Zone: "a"})
	}
	for range 3 {
		c.members.penalise("liar", FailedReset)
		again(time.Second)
	}
	if c.distrusted(c.member("liar")) {
		t.Fatal("three points must not suffice for a quarantine")
	}
	c.members.penalise("liar", FailedReset)
	c.members.penalise("liar", FailedReset)
	if !c.distrusted(c.member("liar")) {
		t.Fatal("a reconnect cleared the points")
	}
	again(31 * time.Second)
	if c.distrusted(c.member("liar")) {
		t.Fatal("the first quarantine lasts longer than 30 s")
	}
	c.members.penalise("liar", FailedHash)
	again(31 * time.Second)
	if !c.distrusted(c.member("liar")) {
		t.Error("the second quarantine must last a minute, also after a reconnect")
	}
	again(2 * time.Hour)
	c.members.penalise("liar", FailedHash)
	again(31 * time.Second)
	if c.distrusted(c.member("liar")) {
		t.Error("after two hours quarantines must start at 30 s again")
	}
}

// Of the peers that have left, the core keeps at most maxRecords records, and drops those that
// have lapsed.
func TestRecordsAreBounded(t *testing.T) {
	c, step := recordCore()
	for i := range maxRecords + 10 {
		id := PeerID(fmt.Sprint("p", i))
		step(0, Member{ID: id, Zone: "a"})
		c.members.penalise(id, FailedProtocol)
		step(0, MemberLost{ID: id})
	}
	if len(c.members.departed) != maxRecords || c.members.departed[maxRecords-1].id != PeerID(fmt.Sprint("p", maxRecords+9)) {
		t.Errorf("%d records", len(c.members.departed))
	}
	step(3*time.Hour, Member{ID: "x", Zone: "a"})
	step(0, MemberLost{ID: "x"})
	if len(c.members.departed) != 0 {
		t.Errorf("%d lapsed records are kept", len(c.members.departed))
	}
}

func TestRequestsThatFailTogetherCountOnce(t *testing.T) {
	const size = 64 << 20
	for _, row := range []struct {
		name    string
		why     Failure
		hasSent bool
		rounds  int // of failures, until the quarantine
	}{
		{"stalls", FailedTimeout, true, 3},
		{"cuts", FailedReset, true, 5},
		{"port never answers", FailedTimeout, false, 1},
		{"port is closed", FailedReset, false, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := newScript(t)
			s.c.cfg.WaitForPeers = true
			s.step(Member{ID: "p", Zone: "a"})
			s.want(size)
			s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})
			s.have(size, false, "p")
			rs := &s.c.blobs[s.d].requests
			if row.hasSent {
				s.step(PieceArrived{Digest: s.d, Piece: rs.all[0].piece, From: "p", Took: time.Millisecond})
			}
			rounds := 0
			for ; rounds < 10 && !s.c.distrusted(s.c.member("p")); rounds++ {
				for _, r := range slices.Clone(rs.all) {
					s.step(PieceFailed{Digest: s.d, Piece: r.piece, From: "p", Why: row.why})
				}
				s.pass(time.Second + 2*tickInterval)
			}
			if rounds != row.rounds {
				t.Errorf("in quarantine after %d rounds of failures, want %d", rounds, row.rounds)
			}
		})
	}
}

// A registry may mislead an honest peer, so only repeated wrong blobs earn a long quarantine.
func TestWrongBlobsEarnMoreEachTime(t *testing.T) {
	const together = 0 // the blob was already wanted when the one before proved wrong
	for name, row := range map[string]struct {
		gaps []time.Duration // before each wrong blob
		want peerState
	}{
		"one":               {[]time.Duration{time.Second}, paused},
		"two":               {[]time.Duration{time.Second, time.Minute}, distrusted},
		"three":             {[]time.Duration{time.Second, time.Minute, time.Minute}, isolated},
		"three of an image": {[]time.Duration{time.Second, together, together}, paused},
		"one now and then":  {[]time.Duration{time.Second, 2 * time.Hour, 2 * time.Hour}, paused},
	} {
		c, step := recordCore()
		for _, gap := range row.gaps {
			step(0, MemberLost{ID: "liar"}) // it cannot shed its record in this way
			step(gap, Member{ID: "liar", Zone: "a"})
			c.members.noteWrongBlob(c.member("liar"), c.now)
		}
		if got := c.state(c.member("liar")); got != row.want {
			t.Errorf("%s: state %d, want %d", name, got, row.want)
		}
	}
}
