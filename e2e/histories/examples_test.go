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

// playApp plays steps about the repository app.
func (h *history) playApp(steps ...step) {
	for _, s := range steps {
		s.Repository = app
		h.play(s)
	}
}

// mustPullInOutage begins an outage, in which a pull has to work even if the model does not demand it.
func (h *history) mustPullInOutage(s step, n name) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.health = broken
	if err := h.pull(s, n); err != nil {
		h.fail("the pull fails in the outage: %v", err)
	}
}

// The resolver lists the pins, asks the registry about them, and then saves their notes. The
// operator may pin a tag again in between.
func TestSavedNoteDoesNotBringBackReplacedPin(t *testing.T) {
	inExample(t, notShared, func(h *history, c *inMemory) {
		pins := &c.disks[seed].pins
		h.play(step{Action: "pin", Repository: app})
		listed := pins.List()
		h.play(step{Action: "push", Repository: app})
		h.play(step{Action: "pin", Repository: app})
		c.must(pins.Save(listed))

		want := h.repositories[places[app]].versions["main"]
		if got := pins.List()[0].Pinned.Digest.String(); got != want {
			h.fail("%.15s is pinned, want %.15s", got, want)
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
			s.Repository = lib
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
			s.Repository = lib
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
			s.Repository = app
			h.play(s)
		}
	})
}

// The hub refuses the seed for a while, and then gives it an old commit again. That says nothing
// about the branch, which only a host has seen at that commit, and before the refusal.
func TestCommitDoesNotBringBackARefusedBranch(t *testing.T) {
	drift := step{Action: "drift", Node: 2, Repository: model, Choice: 1, Password: 1, Eager: true}
	inExample(t, fromAnyone, func(h *history, _ *inMemory) {
		for _, s := range []step{
			drift, drift,
			{Action: "firewall", Node: 1, Repository: lib, Choice: 1, Eager: true},
			{Action: "stop", Node: 1, Repository: twin},
			{Action: "outage", Node: 1, Repository: app, Choice: 4, Password: 1, Eager: true},
			{Action: "outage", Node: seed, Repository: model, Choice: 8},
		} {
			h.play(s)
		}
	})
}
