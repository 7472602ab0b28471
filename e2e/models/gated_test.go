package models

import (
	"net/http"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
)

// The hub gives the card of a gated model to everybody. That neither costs a member the other
// files nor opens them to others: on one node, on its peer, and while the hub is away.
func TestGatedModelWithOpenCard(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	clients := pythons(t)
	m, h := newMesh(t, harness.NodeIn("east"), harness.NodeIn("east"))
	files := newModel(40, 1, 2)
	files["README.md"] = []byte("Accept the terms first.")
	h.Add("models/org/gated", hubtest.Repository{Gated: true, Tokens: []string{"hf_member"}, Open: []string{"README.md"}})
	commit := h.Commit("models/org/gated", "main", files)
	for i, p := range clients {
		dir, err := p.run(t, endpointOf(m.Nodes[i]), "hf_member", nil, "gated.py", "org/gated", commit, "hf_guest")
		harness.Must(t, err)
		harness.Must(t, checkDir(dir, files))
	}
	const weights = "model-00001-of-00001.safetensors"
	checkCopies(t, h, model{weights: files[weights]}, m.Races(t))

	h.SetStatus(http.StatusServiceUnavailable)
	for _, n := range m.Nodes {
		at := endpointOf(n) + "/org/gated/resolve/" + commit + "/"
		for name, data := range files {
			harness.Must(t, clientOf(n, "hf_member").file(at+name, data))
		}
		for _, token := range []string{"", "hf_guest"} {
			harness.Must(t, clientOf(n, token).file(at+"README.md", files["README.md"]))
			if clientOf(n, token).file(at+weights, files[weights]) == nil {
				t.Errorf("the token %q got the weights", token)
			}
		}
	}
}

// A public model becomes gated, and a node that still takes it for public has not got its weights.
// A member gets them at the first try.
func TestModelBecomesGated(t *testing.T) {
	t.Parallel()
	m, h := prepareMesh(t)
	member := clientOf(m.StartStandalone(t), "hf_member")
	files := newModel(41, 1, 2)
	h.Add("models/org/m", hubtest.Repository{})
	commit := h.Commit("models/org/m", "main", files)
	harness.Must(t, member.getJSON("/api/models/org/m", new(any)))
	h.SetAccess("models/org/m", hubtest.Repository{Gated: true, Tokens: []string{"hf_member"}})
	const weights = "model-00001-of-00001.safetensors"
	harness.Must(t, member.file(member.endpoint+"/org/m/resolve/"+commit+"/"+weights, files[weights]))
}
