// Package models tests that clients of a hub for AI models get them through the mesh.
package models

import (
	"fmt"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// eight describes eight nodes in two zones, with a seed in each.
func eight() (specs []harness.NodeSpec) {
	for i := range 8 {
		specs = append(specs, harness.NodeSpec{Zone: []string{"east", "west"}[i%2], Seed: i < 2})
	}
	return specs
}

// checkCopies fails the test unless each file has left the hub exactly once, apart from these races.
func checkCopies(t *testing.T, h *hubtest.Hub, files model, races harness.Races) {
	t.Helper()
	var all int64
	for _, data := range files {
		all += int64(len(data))
	}
	lost := races.Lost(all)
	for name, data := range files {
		more := h.Sent(data) - int64(len(data))
		if more < 0 || more > lost {
			t.Errorf("%s: the hub sent %d of %d bytes; races: %v", name, h.Sent(data), len(data), races)
			continue
		}
		lost -= more
	}
}

// TestModelLeavesHubOnce: eight nodes download a model at the same time, and another one after the
// other. Each file leaves the hub once, and the hub is asked few questions.
func TestModelLeavesHubOnce(t *testing.T) {
	harness.SkipIfShort(t)
	m, h := newMesh(t, eight()...)
	h.Add("models/org/direct", hubtest.Repository{})
	h.Commit("models/org/direct", "main", newModel(99, 2, 6))
	harness.Must(t, client{endpoint: h.URL, direct: true}.snapshot("org/direct", newModel(99, 2, 6)))
	direct := h.Requests()["api"]
	for i, row := range []struct {
		name, token string
		repository  hubtest.Repository
		atOnce      bool
	}{
		{"at the same time", "", hubtest.Repository{}, true},
		{"one after the other", "", hubtest.Repository{}, false},
		{"with a token, private", "secret", hubtest.Repository{Private: true, Tokens: []string{"secret"}}, true},
		{"with a token, public", "secret", hubtest.Repository{}, true},
	} {
		t.Run(row.name, func(t *testing.T) {
			files, id := newModel(byte(i), 2, 6), fmt.Sprintf("Org/Model-%d", i)
			h.Add("models/"+id, row.repository)
			h.Commit("models/"+id, "main", files)
			before, races := h.Requests(), m.Races(t)
			var gets []func() error
			for _, n := range m.Nodes {
				gets = append(gets, func() error { return clientOf(n, row.token).snapshot(id, files) })
			}
			if row.atOnce {
				harness.Concurrently(t, gets...)
			} else {
				for _, get := range gets {
					harness.Concurrently(t, get)
				}
			}
			checkCopies(t, h, files, m.Races(t).Since(races))
			after := h.Requests()
			t.Logf("%d files on 8 nodes: %d questions to the API, %d for files, %d requests to the storage",
				len(files), after["api"]-before["api"], after["resolve"]-before["resolve"], after["storage"]-before["storage"])
			// Each node asks what its client would ask. The two trusted seeds may ask once more,
			// because the others tell them what is in use, for when the hub is away.
			if asked := after["api"] - before["api"]; asked > direct*(len(m.Nodes)+2) {
				t.Errorf("%d questions to the API, and %d by a client without meshd", asked, direct)
			}
		})
	}
	t.Run("in ranges", func(t *testing.T) {
		h.SignFor(3)
		races := m.Races(t)
		data := newModel(100, 5, 0)["model-00005-of-00005.safetensors"]
		h.Add("datasets/org/set", hubtest.Repository{})
		commit := h.Commit("datasets/org/set", "main", model{"data.bin": data})
		var gets []func() error
		for _, n := range m.Nodes {
			c := clientOf(n, "")
			gets = append(gets, func() error { return c.ranges(c.endpoint+"/datasets/org/set/resolve/"+commit+"/data.bin", data) })
		}
		harness.Concurrently(t, gets...)
		checkCopies(t, h, model{"data.bin": data}, m.Races(t).Since(races))
	})
	if n := h.Requests()["token"]; n != 0 {
		t.Errorf("the hub's storage got %d tokens", n)
	}
}
