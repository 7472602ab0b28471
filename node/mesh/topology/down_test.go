package topology

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
)

func TestDownTimeDoublesUntilTheMemberSpeaks(t *testing.T) {
	var d downTime
	now := time.Unix(1000, 0)
	fail := func(wantMinutes time.Duration) {
		t.Helper()
		d.begin(now)
		d.begin(now) // two requests have waited for the same dial
		if got := d.until.Sub(now); got != wantMinutes*time.Minute {
			t.Errorf("down for %v, want %d minutes", got, wantMinutes)
		}
		now = d.until
		d.end()
	}
	for _, minutes := range []time.Duration{1, 2, 4, 8, 8} {
		d.noteSign(time.Unix(999, 0))
		fail(minutes)
	}
	d.noteSign(now)
	fail(1)
}

func TestReportedMemberIsDownUntilItSpeaks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ps := startNodes(t, 2, Config{})
		a, b := ps[0], ps[1]
		a.joinMesh(300)
		healthy := b.member("b")
		report := func() {
			reported := healthy
			reported.Reported = time.Now()
			a.SetMember(reported)
		}
		a.SetMember(healthy)
		for range 5 {
			report()
			time.Sleep(refuteTime / 2)
			a.SetMember(healthy)
		}
		time.Sleep(2 * refuteTime)
		if strings.Contains(a.eventLog(), "down "+b.host.ID().ShortString()) {
			t.Fatal("the member was down although it refuted each report in time")
		}

		report()
		for _, wait := range []time.Duration{refuteTime + time.Second, 2 * maxDownTime} {
			if time.Sleep(wait); a.lastEvent(b) != "down" || !a.IsDown(b.host.ID()) {
				t.Fatalf("the member is not down after %v", wait)
			}
		}
		a.SetMember(healthy)
		if time.Sleep(time.Second); a.lastEvent(b) != "up" || a.IsDown(b.host.ID()) {
			t.Error("the member is down although it has spoken")
		}
	})
}

func TestConnectionIsTestedWhenOthersDependOnIt(t *testing.T) {
	for name, row := range map[string]struct {
		relay, reported, closes bool
	}{
		"a watched relay":          {relay: true, closes: true},
		"a reported member":        {reported: true, closes: true},
		"any other watched member": {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ps := startNodes(t, 2, Config{})
				a, b := ps[0], ps[1]
				a.joinMesh(300)
				member := b.member("a")
				member.Relay = row.relay
				a.SetMember(member)
				time.Sleep(90 * time.Second) // pings have become rare
				conn := a.host.Network().ConnsToPeer(member.ID)[0]

				b.host.SetStreamHandler(ping.ID, func(network.Stream) {}) // it hangs
				if row.reported {
					member.Reported = time.Now()
					a.SetMember(member)
				}
				a.SetElection(false, []peer.ID{member.ID})
				time.Sleep(deadAfter*pingTimeout + time.Second)
				if conn.IsClosed() != row.closes {
					t.Errorf("closed: %t", conn.IsClosed())
				}
			})
		})
	}
}
