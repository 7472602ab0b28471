package swarm

import (
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

const layerSize = 32 << 20

var lowerLayer, higherLayer = digest.FromString("lower"), digest.FromString("higher")

// readLayer lets a client begin to read a layer, and a little time pass.
func readLayer(s *script, d digest.Digest, number uint16) []Action {
	origin := OriginRef{Registry: "r", Repository: "x"}
	acts := slices.Clone(s.step(Wanted{Digest: d, Size: layerSize, Origin: origin, Layer: Layer{Image: 1, Number: number}}))
	acts = append(acts, s.step(Held{Digest: d, Size: layerSize, Have: NewBitmap(LayoutOf(layerSize).Pieces())})...)
	acts = append(acts, s.step(Reading{Digest: d, Reader: 1, End: -1})...)
	return append(acts, s.pass(100*time.Millisecond)...)
}

// readTwoLayers lets a client read two layers from the origin. It returns a fetch of the higher one.
func readTwoLayers(s *script) (fetch uint64) {
	readLayer(s, lowerLayer, 1)
	readLayer(s, higherLayer, 2)
	return s.c.blobs[higherLayer].origin.fetches[0].id
}

func TestLayerWaitsOnlyIfAllItsClientsNeedLowerLayers(t *testing.T) {
	asks := func(l Layer) Event {
		return Received{From: "peer", Msg: AskSeed{Digest: higherLayer, Size: layerSize, Layer: l}}
	}
	secondReader := func(d digest.Digest) Event { return Reading{Digest: d, Reader: 2, End: -1} }
	for name, row := range map[string]struct {
		events []Event
		waits  bool
	}{
		"one client wants both":              {nil, true},
		"it has left the lower layer":        {[]Event{ReadClosed{Digest: lowerLayer, Reader: 1}}, false},
		"a second client wants both":         {[]Event{secondReader(lowerLayer), secondReader(higherLayer)}, true},
		"it wants only the higher":           {[]Event{secondReader(higherLayer)}, false},
		"another image has the layer":        {[]Event{InOtherImage{Digest: higherLayer}}, false},
		"a peer asks for the layer":          {[]Event{asks(Layer{Image: 1, Number: 2})}, true},
		"a peer does not know its number":    {[]Event{asks(Layer{})}, false},
		"it is the lowest of a peer's image": {[]Event{asks(Layer{Image: 2, Number: 1})}, false},
		"a peer insists":                     {[]Event{Received{From: "peer", Msg: Insist{Digest: higherLayer, Size: layerSize}}}, true},
		"a peer needs it next":               {[]Event{Received{From: "peer", Msg: Urgent{Digest: higherLayer}}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScript(t)
			deferred := OriginDeferred{Digest: higherLayer, Fetch: readTwoLayers(s)}
			s.step(Member{ID: "peer", Zone: "b"})
			for _, ev := range row.events {
				s.step(ev)
			}
			s.pass(2 * requestSpread)
			resumes := slices.Contains(s.step(deferred), Action(ResumeOrigin(deferred)))
			if resumes == row.waits {
				t.Errorf("the fetch is resumed: %t", resumes)
			}
		})
	}
}

// Replacing a connection loses the bytes in its socket, and one that has waited has many there.
func TestTimeOfWaitingDoesNotMakeAConnectionCrawl(t *testing.T) {
	s := newScript(t)
	id := readTwoLayers(s)
	s.step(OriginSized{Digest: higherLayer, Fetch: id, Size: layerSize, Ranges: true})
	origin := &s.c.blobs[higherLayer].origin
	origin.speed().near = 100e6
	f := origin.find(id)
	for range CrawlTime/ProgressInterval + 1 {
		s.step(OriginDeferred{Digest: higherLayer, Fetch: id})
		s.pass(ProgressInterval)
	}
	s.pass(time.Second)
	if f.replacedAt != 0 {
		t.Fatal("it is replaced after a second without bytes")
	}
	s.pass(CrawlTime)
	if f.replacedAt == 0 {
		t.Error("it is not replaced although it has stopped")
	}
}

func TestPreheatLearnsThePositionFromAClient(t *testing.T) {
	s := newScript(t)
	s.step(Wanted{Digest: lowerLayer, Size: layerSize, Origin: OriginRef{Registry: "r", Repository: "x"}, Class: Background})
	deferred := OriginDeferred{Digest: higherLayer, Fetch: readTwoLayers(s)}
	s.pass(2 * requestSpread)
	if lower := s.c.blobs[lowerLayer]; !lower.isBelow(s.c.blobs[higherLayer]) || len(s.step(deferred)) > 0 {
		t.Errorf("the higher layer does not wait for the one at %+v", lower.layer)
	}
}

func TestSeedHearsOnceThatAClientNeedsNoLowerLayer(t *testing.T) {
	for name, row := range map[string]struct {
		needsLower bool
		messages   int
	}{
		"it requests the lower layer a little later": {true, 0},
		"it has the lower layer":                     {false, 1},
	} {
		s := newScript(t)
		s.step(Member{ID: "seed", Zone: "a", Seed: true})
		acts := readLayer(s, higherLayer, 2)
		if row.needsLower {
			acts = append(acts, readLayer(s, lowerLayer, 1)...)
		}
		acts = append(acts, s.pass(4*requestSpread)...)
		got := countIf(acts, func(a Action) bool {
			send, ok := a.(Send)
			return ok && send.To == "seed" && send.Msg == Message(Urgent{Digest: higherLayer})
		})
		if got != row.messages {
			t.Errorf("%s: %d messages, want %d", name, got, row.messages)
		}
	}
}
