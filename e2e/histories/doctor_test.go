package histories

import (
	"net/http"
	"testing"
	"testing/synctest"
)

// inVouchingMesh is like inExample, but all nodes trust each other and vouch for everything.
func inVouchingMesh(t *testing.T, test func(*history)) {
	credentials := secretFile(t, "user:"+operatorPassword)
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(http.StatusUnauthorized)
		r.spec.vouch = true
		r.spec.sharing = fromAnyone
		c := newInMemory(t, r, credentials)
		defer c.close()
		test(newHistory(t, r, c))
	})
}

// The mesh has fetched a version while it was private, and the repository has turned public since.
// The seed cannot ask the registry, so it still vouches for the private copies, while the hosts
// call the version public. The outcome must not depend on which of these reports comes first.
func TestVouchedPrivateCopyServesAlthoughOtherNodesCallItPublic(t *testing.T) {
	const puller, stranger = 1, 2
	for _, repository := range []string{model, "app"} {
		t.Run(repository, func(t *testing.T) {
			inVouchingMesh(t, func(h *history) {
				for _, s := range []step{
					{Action: "hide"},
					{Action: "pull", Node: puller, Password: 1},
					{Action: "ban"},
					{Action: "private"}, // public again
					{Action: "manifest", Node: stranger},
					{Action: "health", Choice: 3}, // broken
				} {
					s.Repository = repository
					h.play(s)
				}

				h.mu.Lock()
				defer h.mu.Unlock()
				// pull also checks that doctor has foretold the outcome.
				if err := h.pull(step{Node: stranger}, name{repository, "main"}); err != nil {
					h.fail("the pull fails in the outage: %v", err)
				}
			})
		})
	}
}
