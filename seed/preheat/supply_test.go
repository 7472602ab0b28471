package preheat

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPrivateImageWhoseOwnerHasNoRoom(t *testing.T) {
	for name, row := range map[string]struct {
		credentials string        // of the other nodes
		step        time.Duration // as in fakeBlobs
		others      State
	}{
		"nobody has the image":            {"", time.Hour, Failed},
		"a slow peer has it":              {"", supplyTimeout * 2 / 3, Succeeded},
		"others wait for a slow registry": {"Basic own", supplyTimeout * 3 / 2, Succeeded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOrigin(t)
				r.pushImage("app", "1", "one")
				r.makePrivate("app", "Bearer good")
				r.own = row.credentials
				ns := startNodes(t, r, twoZones...)
				for _, n := range ns {
					n.blobs.step = row.step
				}
				ns[1].blobs.fail = func(Want, int) error { return ErrNoRoom }
				began := time.Now()
				j := ns[1].await(t, ns[1].create(t, Request{Image: image(t, "app:1"), Authorization: "Bearer good"}).ID)
				if took := time.Since(began); j.State != Failed || !strings.Contains(j.Reason, ErrNoRoom.Error()) || took > time.Minute {
					t.Errorf("%s after %v: %s", j.State, took, j.Reason)
				}
				for _, n := range j.Nodes[1:] {
					if n.State != row.others {
						t.Errorf("another node is %s: %s", n.State, n.Reason)
					}
				}
			})
		})
	}
}

func TestWrongBlobIsTriedOnceMore(t *testing.T) {
	for wrong, want := range map[int]State{1: Succeeded, 2: Failed} {
		synctest.Test(t, func(t *testing.T) {
			r := newOrigin(t)
			r.pushImage("app", "1", "one")
			n := startNodes(t, r, nodeSpec{"east", true})[0]
			n.blobs.fail = func(_ Want, attempt int) error {
				if attempt <= wrong {
					return ErrCorrupt
				}
				return nil
			}
			if j := n.await(t, n.create(t, Request{Image: image(t, "app:1")}).ID); j.State != want {
				t.Errorf("%s after %d wrong responses: %s", j.State, wrong, j.Reason)
			}
		})
	}
}
