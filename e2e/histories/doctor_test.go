package histories

import (
	"cmp"
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// inVouchingMesh is like inExample, but the operator vouches for all repositories.
func inVouchingMesh(t *testing.T, grants sharing, test func(*history)) {
	credentials := secretFile(t, "user:"+operatorPassword)
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(http.StatusUnauthorized)
		r.spec.vouch = true
		r.spec.sharing = grants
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
	for _, repository := range []string{model, app} {
		t.Run(repository, func(t *testing.T) {
			inVouchingMesh(t, fromAnyone, func(h *history) {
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
				if err := h.pull(step{Node: stranger}, in(repository, "main")); err != nil {
					h.fail("the pull fails in the outage: %v", err)
				}
			})
		})
	}
}

// The seed was down while a private model turned public. It learns of that from the other nodes
// during the pull, and then no longer vouches for the private copies. doctor has to foresee this,
// although it changes nothing that the seed knows.
func TestDoctorForeseesWhatItsOwnNodeLearnsDuringThePull(t *testing.T) {
	const puller = 2
	inVouchingMesh(t, fromAnyone, func(h *history) {
		for _, s := range []step{
			{Action: "hide"},
			{Action: "pull", Node: puller, Password: 1},
			{Action: "stop", Node: seed},
			{Action: "private"}, // public again
			{Action: "manifest", Node: puller},
			{Action: "outage", Node: seed},
		} {
			s.Repository = model
			h.play(s)
		}
	})
}

// A new seed learns of a private model, and the registry's 403 keeps it from seeing that the model
// has turned public. In the outage, its own report has expired. It adopts a newer one during the
// pull, and then vouches for the private copies again.
func TestDoctorForeseesThatItsOwnNodeVouchesAgain(t *testing.T) {
	const puller = 2
	wait := step{Action: "wait"} // a fifth of the time for which a report counts
	inVouchingMesh(t, fromAnyone, func(h *history) {
		for _, s := range []step{
			{Action: "hide"},
			{Action: "pull", Node: puller, Password: 1},
			wait, wait, wait, wait,
			{Action: "show"},
			{Action: "ban"},
			{Action: "replace", Node: seed},
			wait,
			{Action: "outage", Node: seed, Password: 1},
		} {
			s.Repository = model
			h.play(s)
		}
	})
}

// doctor leaves the files of a commit in the hub's memory, but no record of that commit. The list of
// these files must still be saved once a client has pulled the commit.
func TestDoctorDoesNotKeepModelFromBeingSaved(t *testing.T) {
	const host = 1
	inVouchingMesh(t, notShared, func(h *history) {
		h.play(step{Action: "pin", Repository: model, Node: seed})
		if ok, _ := h.cluster.doctor(host, in(model, "main").image(), ""); !ok {
			t.Error("doctor does not find the pinned model")
		}
		for _, s := range []step{
			{Action: "ban"},
			{Action: "replace", Node: seed}, // only the host will know the model
			{Action: "hide"},
			{Action: "pull", Node: host, Password: 1},
			{Action: "restart", Node: host},
			{Action: "outage", Node: host, Password: 1},
		} {
			s.Repository = model
			h.play(s)
		}
	})
}

// Here no node is left that calls the image private, and still the mesh has only its private copies.
func TestVouchedPrivateCopyServesAlthoughAllNodesCallItPublic(t *testing.T) {
	const puller, stranger = 1, 2
	inVouchingMesh(t, fromSeed, func(h *history) {
		for _, s := range []step{
			{Action: "hide"},
			{Action: "pull", Node: puller, Password: 1},
			{Action: "show"},
		} {
			s.Repository = app
			h.play(s)
		}

		h.mu.Lock()
		defer h.mu.Unlock()
		image := in(app, h.repositories[places[app]].versions["main"])
		h.atWork(func() { // the seed learns that the digest is public, and fetches nothing
			c := client{request: request{seed, "", image}, via: h.cluster.via(seed)}
			if _, _, err := c.ask(http.MethodHead, "manifests/"+image.reference); err != nil {
				t.Error(err)
			}
		})
		h.health = broken
		if err := h.pull(step{Node: stranger}, image); err != nil {
			h.fail("the pull fails in the outage: %v", err)
		}
	})
}

// The mesh has only private copies of a commit. All nodes have seen the commit turn public, but not
// the branch, which has moved on and was deleted. The idle steps set the order of the nodes' checks.
func TestVouchedBranchLeadsToPrivateFilesOfPublicCommit(t *testing.T) {
	const host = 2
	idle := step{Action: "recover"} // a minute passes
	inVouchingMesh(t, fromAnyone, func(h *history) {
		for _, s := range []step{
			{Action: "sign"},
			{Action: "pin", Node: seed},
			{Action: "push"},
			{Action: "hide"},
			{Action: "pull", Node: seed, Password: 1},
			idle, idle,
			{Action: "push"},
			{Action: "pull", Node: host, Password: 1},
			idle,
			{Action: "delete", Eager: true},
			idle, idle,
			{Action: "show"},
			{Action: "replace", Node: host},
			{Action: "pull", Repository: app, Pause: 30 * time.Second},
			{Action: "outage", Node: host, Password: 1},
		} {
			s.Repository = cmp.Or(s.Repository, model)
			h.play(s)
		}
	})
}

// The outage begins while the permission for a new, public image is still fresh. It covers the base
// layer, which the mesh has only under its private name, for the pinned version.
func TestFreshPermissionDoesNotHideVouchedPrivateLayer(t *testing.T) {
	const otherTag = 3
	inVouchingMesh(t, notShared, func(h *history) {
		for _, s := range []step{
			{Action: "hide"},
			{Action: "pin", Node: seed},
			{Action: "show"},
			{Action: "push", Choice: otherTag},
			{Action: "push", Choice: otherTag}, // this one has no index
			{Action: "manifest", Node: 1, Choice: otherTag, Pause: 20 * time.Second},
			{Action: "outage", Node: 1},
		} {
			s.Repository = app
			h.play(s)
		}
	})
}

// After a restart, the grant for a public manifest covers its layers only once a client asks for one.
func TestDoctorKnowsTheLayersOfARestoredManifest(t *testing.T) {
	inExample(t, notShared, func(h *history, c *inMemory) {
		h.play(step{Action: "pull", Repository: app, Killed: true})
		image := in(app, h.repositories[places[app]].versions["main"]).image()
		layer := oci.Parts(h.content[image.Digest.String()])[0].Digest
		outageCheck := c.running[seed].Load().mirror.Names().NewOutageCheck(names.Caller{Ref: image.Ref})
		defer outageCheck.Close()
		if _, allowed := outageCheck.Blob(context.Background(), layer); !allowed {
			h.fail("the outage check refuses a layer that a client would get")
		}
	})
}
