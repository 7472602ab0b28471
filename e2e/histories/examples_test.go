package histories

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// The tests in this file are the shortest forms of histories that have failed.

// inExample runs a test with a seed and two hosts in memory.
func inExample(t *testing.T, grants sharing, test func(*history, *inMemory)) {
	r := newRegistry(http.StatusUnauthorized)
	r.spec.sharing = grants
	withRegistry(t, r, test)
}

// withRegistry is like inExample, for a registry that the test has made.
func withRegistry(t *testing.T, r *registry, test func(*history, *inMemory)) {
	credentials := secretFile(t, "user:"+operatorPassword)
	synctest.Test(t, func(t *testing.T) {
		c := newInMemory(t, r, credentials)
		defer c.close()
		test(newHistory(t, r, c), c)
	})
}

// playIn plays steps that are all about one repository.
func playIn(t *testing.T, r *registry, repository string, steps []step) {
	withRegistry(t, r, func(h *history, _ *inMemory) {
		for _, s := range steps {
			s.Repository = repository
			h.play(s)
		}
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

// The registry limits anonymous requests, so no node learns that a repository has turned private.
// The old version of a tag still counts as public, and the mesh has the new one only for a
// password. containerd sends that password only after a challenge.
func TestPasswordGetsNewerVersionThanStrangersInOutage(t *testing.T) {
	const host = 1
	for name, afterPush := range map[string][]step{
		"the new version was never public": nil,
		"the new version was public":       {{Action: "wait"}}, // the host checks its pin
	} {
		t.Run(name, func(t *testing.T) {
			inExample(t, fromSeed, func(h *history, _ *inMemory) {
				play := func(steps ...step) {
					for _, s := range steps {
						s.Repository = "app"
						h.play(s)
					}
				}
				play(step{Action: "pin", Node: host, Choice: 1}, step{Action: "push"})
				play(afterPush...)
				play(step{Action: "hide"}, step{Action: "health"}) // a limit for anonymous requests
				play(step{Action: "pull", Node: seed, Password: 1})

				play(step{Action: "outage", Node: host}) // must get the old version
				play(step{Action: "outage", Node: host, Password: 1})
			})
		})
	}
}

// A node loses its file of grants, and then sees that a scanner blocks an image. Other nodes still
// know that the registry gave that image to a password, and tell it so in the outage.
func TestBlockedImageStaysFromRepositoryGrantsOfANodeThatDidNotHoldIt(t *testing.T) {
	const otherTag = 3
	inExample(t, fromAnyone, func(h *history, _ *inMemory) {
		for _, s := range []step{
			{Action: "pin"},
			{Action: "block"},
			{Action: "pull", Node: 2, Eager: true},
			{Action: "damage"},
			{Action: "hide"},
			{Action: "pull", Password: 1, Eager: true},
			{Action: "revoke"},
			{Action: "push", Choice: otherTag},
			{Action: "pull", Choice: otherTag, Password: 1, Eager: true},
			{Action: "outage", Password: 1, Eager: true},
		} {
			s.Repository = "lib"
			h.play(s)
		}
	})
}

// After one image is refused, the node asks about another one, and finds that blocked too.
func TestBlockedImageStaysFromRepositoryGrantsIfOnlyAProbeHasMetIt(t *testing.T) {
	const otherTag = 3
	inExample(t, notShared, func(h *history, _ *inMemory) {
		for _, s := range []step{
			{Action: "hide"},
			{Action: "pull", Password: 1},
			{Action: "push", Choice: otherTag},
			{Action: "block", Choice: otherTag},
			{Action: "block"},
			{Action: "pull", Choice: otherTag, Password: 1},
			{Action: "revoke"},
			{Action: "push", Choice: otherTag},
			{Action: "pull", Choice: otherTag, Password: 1},
			{Action: "outage", Password: 1},
		} {
			s.Repository = "app"
			h.play(s)
		}
	})
}

// The hub refuses the seed's address and serves the other nodes, which are all trusted. Each
// response contradicts what another node has just heard, but the nodes must not ask for ever.
func TestNodesStopAskingTheHubThatBansOneOfThem(t *testing.T) {
	inExample(t, fromAnyone, func(h *history, _ *inMemory) {
		for _, s := range []step{
			{Action: "pull", Node: seed},
			{Action: "ban"},
			{Action: "pull", Node: 1},
			{Action: "pull", Node: seed},
			{Action: "wait"},
		} {
			s.Repository = model
			h.play(s)
		}
		before := len(h.spec.responses)
		h.play(step{Action: "wait", Repository: model})
		if sent := len(h.spec.responses) - before; sent != 0 {
			h.fail("the nodes have sent %d requests while no client asked", sent)
		}
	})
}

// Two nodes remember the public list of a model's files, which was lost with the seed's disk. The
// third node has pulled the model after it turned private, and has made another list.
func TestSharedGrantFindsTheListThatTheMeshStillHas(t *testing.T) {
	inExample(t, fromAnyone, func(h *history, _ *inMemory) {
		for _, s := range []step{
			{Action: "limit"},
			{Action: "preheat", Node: seed},
			{Action: "replace", Node: seed},
			{Action: "hide"},
			{Action: "pull", Node: 1, Password: 1},
			{Action: "outage", Node: 2, Password: 1},
		} {
			s.Repository = model
			h.play(s)
		}
	})
}

// A host finds out that a 403 was about one image, and not about its address. It must still know
// that after the saved grants of that password have expired.
func TestLiftedBarDoesNotReturn(t *testing.T) {
	const host, otherTag, anHour = 1, 3, 3
	inExample(t, fromAnyone, func(h *history, _ *inMemory) {
		for _, s := range []step{
			{Action: "hide"},
			{Action: "push", Choice: otherTag},
			{Action: "block", Choice: otherTag, Eager: true},
			{Action: "pull", Node: host, Choice: otherTag, Password: 1},
			{Action: "wait", Choice: anHour},
			{Action: "wait", Choice: anHour},
			{Action: "pull", Node: 2, Password: 1},
			{Action: "outage", Node: host, Password: 1},
		} {
			s.Repository = "lib"
			h.play(s)
		}
	})
}

// Two trusted nodes have pinned a tag that the registry hides from strangers. Each hears of the
// other's 404, and still has to ask for itself.
func TestRefusalsOfAnotherNodeDoNotPutOffTheRenewalOfAPin(t *testing.T) {
	const host, onThatHost, anHour = 2, 1, 3
	inVouchingMesh(t, fromAnyone, func(h *history) {
		h.refusal = http.StatusNotFound
		for _, s := range []step{
			{Action: "pin", Node: host, Choice: onThatHost},
			{Action: "hide"},
			{Action: "pin", Node: seed, Pause: 82 * time.Second},
			{Action: "restart", Node: seed}, // its upkeep now runs two seconds after the host's
			{Action: "push"},
			{Action: "preheat", Node: seed}, // only the seed knows the new version
			{Action: "wait", Choice: anHour},
		} {
			s.Repository = "lib"
			h.play(s)
		}
	})
}

// The registry refuses the seed a digest, and allows it again. The tag, which it has never refused,
// then works for strangers as it does for a password.
func TestTagWorksAgainOnceItsDigestIsAllowedAgain(t *testing.T) {
	inExample(t, notShared, func(h *history, _ *inMemory) {
		for _, s := range []step{
			{Action: "pull", Node: 1},
			{Action: "ban"},
			{Action: "referrers", Node: 2},
			{Action: "recover"},
			{Action: "referrers", Node: 2},
			{Action: "outage", Node: seed, Password: 1},
		} {
			s.Repository = "lib"
			h.play(s)
		}
	})
}

// The seed has seen a tag move, but not the layers of the new image. Under a rate limit nobody may
// vouch for them, so a password gets the version that it has pulled there.
func TestVersionWithUnconfirmedLayersIsNotChosen(t *testing.T) {
	const rateLimit = 2
	inVouchingMesh(t, notShared, func(h *history) {
		for _, s := range []step{
			{Action: "hide"},
			{Action: "pull", Node: seed, Password: 1},
			{Action: "push"},
			{Action: "pull", Node: 2, Password: 1},
			{Action: "outage", Node: seed, Password: 1, Choice: rateLimit},
		} {
			s.Repository = "lib"
			h.play(s)
		}
	})
}

// A new trusted node checks a host's old news of a list, and is the only one to see the signature.
// Then it is replaced.
func TestListThatAWitnessHasReadOutlivesIt(t *testing.T) {
	const witness, host = 1, 2
	inVouchingMesh(t, fromAnyone, func(h *history) {
		h.harbor = true
		for _, s := range []step{
			{Action: "referrers", Node: host},
			{Action: "replace", Node: witness},
			{Action: "sign"},
			{Action: "pull"}, // the witness may now ask that registry
			{Action: "replace", Node: witness},
			{Action: "outage"},
		} {
			s.Repository = "app"
			h.play(s)
		}
	})
}
