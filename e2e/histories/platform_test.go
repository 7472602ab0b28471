package histories

import (
	"net/http"
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
)

// The examples in this file are about the manifest of one platform, and the index that names it.

// playApp plays steps about the repository app.
func (h *history) playApp(steps ...step) {
	for _, s := range steps {
		s.Repository = "app"
		h.play(s)
	}
}

// platform returns the name of the first manifest in the index of app:main.
func (h *history) platform() name {
	h.mu.Lock()
	defer h.mu.Unlock()
	index := h.content[h.repositories["app"].versions["main"]]
	return name{"app", oci.Parts(index)[0].Digest.String()}
}

// ask has a client with the current password pull a name. Unlike a step, it leaves the judging to the test.
func (h *history) ask(node int, n name) error {
	c := client{request: request{node, h.password(1), n}, via: h.cluster.via(node), eager: true}
	_, err := c.pull(true)
	h.cluster.settle()
	return err
}

// change edits the repository app in a way for which there is no step.
func (h *history) change(edit func(*repository)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	edit(h.repositories["app"])
}

// brokenHealth is the Choice with which the step "health" begins an outage.
const brokenHealth = 3

// The node has a public copy of the platform, so no password has asked the registry for that manifest.
func TestRepositoryGrantGetsThePlatformOfAnIndexThatHasTurnedPrivate(t *testing.T) {
	const host, otherTag = 1, 3
	inExample(t, notShared, func(h *history, _ *inMemory) {
		h.playApp(
			step{Action: "push"},
			step{Action: "pull", Node: host},
			step{Action: "hide"},
			step{Action: "pull", Node: host},
			step{Action: "pull", Node: host, Password: 1},
			step{Action: "revoke"},
			step{Action: "push", Choice: otherTag},
			step{Action: "pull", Node: host, Choice: otherTag, Password: 1},
			step{Action: "health", Choice: brokenHealth},
		)
		if err := h.ask(host, name{"app", "main"}); err != nil {
			h.fail("%v", err)
		}
	})
}

// A scanner blocks one platform, and the seed meets that. Another host then resolves the tag.
func TestIndexDoesNotLiftTheBlockOfAPlatformOnAnotherHost(t *testing.T) {
	const host = 1
	inExample(t, fromSeed, func(h *history, _ *inMemory) {
		h.playApp(
			step{Action: "push"},
			step{Action: "hide"},
			step{Action: "pull", Password: 1},
			step{Action: "pull", Node: host, Password: 1},
		)
		platform := h.platform()
		h.change(func(r *repository) { r.blocked[platform.reference] = http.StatusPreconditionFailed })
		if h.ask(seed, platform) == nil {
			h.fail("the seed serves a blocked manifest")
		}
		h.playApp(step{Action: "manifest", Node: host, Password: 1}, step{Action: "health", Choice: brokenHealth})
		if h.ask(host, platform) == nil {
			h.fail("the host serves a blocked manifest in an outage")
		}
	})
}

// The index counts as public, and the registry has told a password that its platform is deleted.
func TestPublicIndexDoesNotBringBackADeletedPlatform(t *testing.T) {
	const host = 1
	inExample(t, notShared, func(h *history, _ *inMemory) {
		h.playApp(
			step{Action: "push"},
			step{Action: "manifest", Node: host},
			step{Action: "limit"},
			step{Action: "pull", Node: host, Password: 1, Eager: true},
		)
		platform := h.platform()
		h.change(func(r *repository) { delete(r.versions, platform.reference) })
		if h.ask(host, platform) == nil {
			h.fail("the host serves a deleted manifest")
		}
		h.playApp(
			step{Action: "manifest", Node: host, Password: 1, Eager: true},
			step{Action: "restart", Node: host},
			step{Action: "health", Choice: brokenHealth},
			step{Action: "manifest", Node: host},
		)
		if h.ask(host, platform) == nil {
			h.fail("the host serves a deleted manifest in an outage")
		}
	})
}
