package swarm

import (
	"slices"
	"testing"
	"time"
)

// fetchingWithPeer returns a script whose node fetches a blob, as its neighbour "peer" does.
func fetchingWithPeer(t *testing.T, size int64) (*script, *originReads) {
	s := newScript(t, "peer")
	s.want(size)
	s.step(Held{Digest: s.d, Size: size, Have: NewBitmap(LayoutOf(size).Pieces())})
	s.have(size, true, "peer")
	return s, &s.c.blobs[s.d].origin
}

// A probe that asks for more than the blob has fails, and a failed probe lets the node read again.
func TestProbeStaysWithinBlob(t *testing.T) {
	const size = 2 * firstProbe
	s, o := fetchingWithPeer(t, size)
	o.speed().probes.end(s.now, OriginProbed{Bytes: firstProbe})
	o.probe(0)
	if want := (ProbeOrigin{Digest: s.d, Origin: o.ref, Bytes: size}); !slices.Contains(o.out, Action(want)) {
		t.Errorf("actions %+v, want %+v", o.out, want)
	}
}

func TestNeighboursHearOfProbeWithoutVerdict(t *testing.T) {
	s, o := fetchingWithPeer(t, 64<<20)
	o.speed().probes.rate = 100e6
	acts := s.step(OriginProbed{Digest: s.d, Origin: o.ref, Bytes: firstProbe, RTT: 10 * time.Millisecond, Took: 33 * time.Millisecond})
	if want := (Probe{Digest: s.d, Begins: true, Holds: probeWait}); !slices.Contains(sendsTo(acts, "peer"), Message(want)) {
		t.Errorf("actions %+v, want %+v", acts, want)
	}
}

func TestLongerProbeCorrectsGuess(t *testing.T) {
	s, o := fetchingWithPeer(t, 64<<20)
	o.speed().probes.rate = 500e6
	o.speed().noteProbe(40e6, true)
	s.step(OriginProbed{Digest: s.d, Origin: o.ref, Bytes: 50e6, RTT: 10 * time.Millisecond, Took: time.Second})
	if rate := o.rate(); rate != 50e6 {
		t.Errorf("the origin is taken to send %v bytes a second, want the 50e6 of the longer probe", rate)
	}
}

func TestProbesGoOnUntilOneSpansTheBlob(t *testing.T) {
	const size = 2 * firstProbe
	s, o := fetchingWithPeer(t, size)
	for _, last := range []int64{firstProbe, size} {
		o.speed().probes.end(s.now, OriginProbed{Bytes: last})
		if got, want := o.isWorthProbing(wideRate, 1), last < size; got != want {
			t.Errorf("after a probe of %d bytes, another is worth while: %v, want %v", last, got, want)
		}
	}
}
