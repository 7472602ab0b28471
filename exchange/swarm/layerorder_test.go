package swarm

import (
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

const layerSize = 32 << 20

var lowerLayer, higherLayer = digest.FromString("lower"), digest.FromString("higher")

func wantedLayer(d digest.Digest, l Layer) Wanted {
	return Wanted{Digest: d, Size: layerSize, Origin: OriginRef{Registry: "r", Repository: "x"}, Layer: l}
}

// readTwoLayers lets a client read two layers from the origin. It returns a fetch of the higher one.
func readTwoLayers(s *script) (fetch uint64) {
	for i, d := range []digest.Digest{lowerLayer, higherLayer} {
		s.step(wantedLayer(d, Layer{Image: 1, Number: uint16(i + 1)}))
		s.step(Held{Digest: d, Size: layerSize, Have: NewBitmap(LayoutOf(layerSize).Pieces())})
		s.step(Reading{Digest: d, Reader: 1, End: -1})
		s.pass(100 * time.Millisecond)
		fetch = s.c.blobs[d].origin.fetches[0].id
	}
	return fetch
}

func TestLayerWaitsOnlyForLayersThatAllItsClientsWant(t *testing.T) {
	wants := func(id PeerID, d digest.Digest) Event {
		have := NewBitmap(LayoutOf(layerSize).Pieces())
		return Received{From: id, Msg: Hello{Digest: d, Size: layerSize, Want: true, Have: have}}
	}
	for name, row := range map[string]struct {
		events []Event
		waits  bool
	}{
		"one client wants both":           {nil, true},
		"it has left the lower layer":     {[]Event{ReadClosed{Digest: lowerLayer, Reader: 1}}, false},
		"a peer wants both":               {[]Event{wants("near", lowerLayer), wants("near", higherLayer)}, true},
		"a peer wants only the higher":    {[]Event{wants("near", higherLayer)}, false},
		"a zone has an importer for each": {[]Event{wants("far1", lowerLayer), wants("far2", higherLayer)}, true},
		"a zone wants only the higher":    {[]Event{wants("far1", higherLayer)}, false},
		"another image has it lower":      {[]Event{wantedLayer(higherLayer, Layer{Image: 2, Number: 1})}, false},
		"another image has the same base": {[]Event{wantedLayer(higherLayer, Layer{Image: 2, Number: 2})}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			deferred := OriginDeferred{Digest: higherLayer, Fetch: readTwoLayers(s)}
			members := []Event{Member{ID: "near", Zone: "a"}, Member{ID: "far1", Zone: "b"}, Member{ID: "far2", Zone: "b"}}
			for _, ev := range append(members, row.events...) {
				s.step(ev)
			}
			resumes := slices.Contains(s.step(deferred), Action(ResumeOrigin(deferred)))
			if resumes == row.waits {
				t.Errorf("the fetch is resumed: %t", resumes)
			}
		})
	}
}
