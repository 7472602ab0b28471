package histories

import (
	"net/http"
	"testing"
	"testing/synctest"
)

// The tests in this file are the shortest forms of histories that have failed.

// inExample runs a test with a seed and two hosts in memory.
func inExample(t *testing.T, grants sharing, test func(*history, *inMemory)) {
	credentials := secretFile(t, "user:"+operatorPassword)
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(http.StatusUnauthorized)
		r.spec.sharing = grants
		c := newInMemory(t, r, credentials)
		defer c.close()
		test(newHistory(t, r, c), c)
	})
}

// The resolver lists the pins, asks the registry about them, and then saves their notes. The
// operator may pin a tag again in between.
func TestSavedNoteDoesNotBringBackReplacedPin(t *testing.T) {
	inExample(t, notShared, func(h *history, c *inMemory) {
		pins := &c.disks[seed].pins
		h.play(step{Action: "pin", Repository: "app"})
		listed := pins.List()
		h.play(step{Action: "push", Repository: "app"})
		h.play(step{Action: "pin", Repository: "app"})
		c.must(pins.Save(listed))

		want := h.repositories["app"].versions["main"]
		if got := pins.List()[0].Pinned.Digest.String(); got != want {
			h.fail("%.15s is pinned, want %.15s", got, want)
		}
	})
}
