package histories

import (
	"net/http"
	"testing"
	"time"
)

// The examples in this file are about repositories that turn private or public.

// The hub has just called a model public, but the mesh has its files only under their private names.
func TestTokenGetsPrivateFilesOfAModelThatHasJustTurnedPublic(t *testing.T) {
	playIn(t, newRegistry(http.StatusUnauthorized), model, []step{
		{Action: "hide"},
		{Action: "pull", Password: 1},
		{Action: "show"},
		{Action: "manifest"},
		{Action: "outage", Password: 1},
	})
}

// A 404 for strangers ends only the tag. The block that a password meets then has to end the digest.
func TestBlockedImageThatHasTurnedPrivateEndsForStrangers(t *testing.T) {
	const host = 2
	playIn(t, newRegistry(http.StatusNotFound), "lib", []step{
		{Action: "pull", Node: host},
		{Action: "block"},
		{Action: "hide"},
		{Action: "pull", Node: host, Password: 1},
		{Action: "outage", Node: host, Password: 1},
	})
}

// A project is restored seconds after the seed's own login has got a 401 there. The registry hides the
// image from strangers, and the seed must not take that for a deletion of its pin.
func TestCachedDenialIsNoProofOfADeletion(t *testing.T) {
	r := newRegistry(http.StatusNotFound)
	r.spec.vouch, r.spec.sharing = true, fromSeed
	playIn(t, r, "lib", []step{
		{Action: "pin"},
		{Action: "hide"},
		{Action: "pull", Pause: 5 * time.Second},
		{Action: "unmake"},
		{Action: "outage", Node: 2},
		{Action: "push"},
		{Action: "pull", Node: 2, Pause: 5 * time.Second},
		{Action: "unmake", Pause: time.Second},
		{Action: "pull", Password: 1},
	})
}

// The registry has refused a password the manifest of one platform, at the seed. Another host hears
// of that only when it asks about this manifest, after it has served the index.
func TestIndexDoesNotLiftTheRefusalOfAPlatformForARepositoryGrant(t *testing.T) {
	const otherTag = 3
	r := newRegistry(http.StatusUnauthorized)
	r.harbor, r.spec.sharing = true, fromAnyone
	playIn(t, r, "app", []step{
		{Action: "pull"},
		{Action: "push"},
		{Action: "push"},
		{Action: "push"},
		{Action: "push"},
		{Action: "hide"},
		{Action: "push", Choice: otherTag},
		{Action: "pull", Node: 1, Choice: otherTag, Password: 1},
		{Action: "ban"},
		{Action: "pull", Password: 1, Eager: true},
		{Action: "pull", Node: 1, Password: 1},
		{Action: "outage", Node: 2, Password: 1},
	})
}

// A repository turns private while the registry limits strangers, so the index still counts as public.
// containerd sends its new password only for the platform, which that password has got through the index.
func TestPasswordGetsThePlatformOfAnIndexThatItHasGotAsAStranger(t *testing.T) {
	const host, newHost, outage = 1, 2, 3
	for where, node := range map[string]int{"after a restart": host, "on a new host": newHost} {
		t.Run(where, func(t *testing.T) {
			r := newRegistry(http.StatusNotFound)
			r.spec.sharing = fromAnyone
			withRegistry(t, r, func(h *history, c *inMemory) {
				for _, s := range []step{
					{Action: "digest"},
					{Action: "push"},
					{Action: "ban"},
					{Action: "pull"}, // the host checks the seed's 403, and gets only the index
					{Action: "limit"},
					{Action: "hide"},
					{Action: "pull", Node: host, Password: 1},
					{Action: "revoke"},
					{Action: "digest", Node: host, Password: 1},
					{Action: "restart", Node: host},
					{Action: "replace", Node: newHost},
					{Action: "health", Choice: outage},
					{Action: "manifest", Node: node}, // the node hears that the index was public
				} {
					s.Repository = "app"
					h.play(s)
				}
				// A step would ask doctor first, and that fetches the password's grants.
				containerd := client{request: request{node, h.password(1), name{"app", "main"}}, via: c.via(node)}
				if _, err := containerd.pull(true); err != nil {
					h.fail("%v", err)
				}
			})
		})
	}
}

// A client with a password asks for a tag just before it is pushed, as cosign does for a signature. The
// node then gets the public tag with a token that is older than the password's 404.
func TestPasswordGetsAPublicTagThatWasMissingAMomentBefore(t *testing.T) {
	const host, otherTag = 1, 3
	inExample(t, notShared, func(h *history, _ *inMemory) {
		h.playApp(
			step{Action: "pull", Node: host, Pause: time.Second}, // the node gets its anonymous token
			step{Action: "pull", Node: host, Choice: otherTag, Password: 1, Eager: true, Pause: time.Second},
			step{Action: "push", Choice: otherTag, Pause: time.Second},
			step{Action: "pull", Node: host, Choice: otherTag, Password: 1, Eager: true},
			step{Action: "health", Choice: brokenHealth},
		)
		if err := h.ask(host, name{"app", "other"}); err != nil {
			h.fail("%v", err)
		}
	})
}

// Under a limit for strangers, a host has fetched a public image with a password, so the mesh has only
// private copies. At the seed that password has a grant for the manifest, but none that the registry has
// confirmed for the blobs.
func TestPasswordGetsVouchedPrivateCopyOfAPublicBlob(t *testing.T) {
	const host = 2
	r := newRegistry(http.StatusForbidden)
	r.spec.vouch = true
	withRegistry(t, r, func(h *history, _ *inMemory) {
		h.playApp(step{Action: "scan", Node: host, Password: 1}, step{Action: "drift", Choice: 3, Eager: true})
		h.play(step{Action: "move", Node: 1, Repository: "lib", Choice: 10, Eager: true})
		h.playApp(step{Action: "limit"}, step{Action: "scan", Node: host, Choice: 3, Password: 1})
	})
}
