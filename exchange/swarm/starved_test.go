package swarm

import (
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
)

// Two peers of our zone have three layers and send every piece in 100 ms. A client reads the three
// layers in parallel. No layer may wait for the others to end.
func TestParallelLayersShareProviders(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Self, cfg.Zone = "me", "a"
	c := New(cfg, 1)
	sizes := map[string]int64{"big": 931e6, "middle": 559e6, "small": 335e6}
	type flight struct {
		d    digest.Digest
		p    PieceIndex
		to   PeerID
		done Time
	}
	now, flying, got, first := Time(0), []flight{}, map[digest.Digest]int{}, map[digest.Digest]Time{}
	names := map[digest.Digest]string{}
	var step func(ev Event)
	step = func(ev Event) {
		for _, a := range c.Step(now, ev, nil) {
			switch a := a.(type) {
			case OpenBlob:
				step(Held{Digest: a.Digest, Size: a.Size, Have: NewBitmap(LayoutOf(a.Size).Pieces())})
			case RequestPiece:
				flying = append(flying, flight{a.Digest, a.Piece, a.To, now.Add(100 * time.Millisecond)})
			case GiveUp:
				t.Errorf("%v: %s given up (reason %d) with %d pieces, although both peers have it all", time.Duration(now), names[a.Digest], a.Reason, got[a.Digest])
			case FetchOrigin:
				if a.Why != TimesOrigin || a.Count != 1 {
					t.Errorf("%v: %s from the origin", time.Duration(now), names[a.Digest])
				}
			}
		}
	}
	peers := []PeerID{"x", "y"}
	for _, id := range peers {
		step(Member{ID: id, Zone: "a"})
	}
	for _, name := range []string{"big", "middle", "small"} {
		d, size := digest.FromString(name), sizes[name]
		names[d] = name
		step(Wanted{Digest: d, Size: size, Class: Foreground, Origin: OriginRef{Registry: "r", Repository: "x"}})
		step(Reading{Digest: d, Reader: 1, Off: 0, End: -1})
		for _, id := range peers {
			step(Received{From: id, Msg: Hello{Digest: d, Size: size, Reply: true, Have: FullBitmap(LayoutOf(size).Pieces())}})
		}
	}
	for now < Time(61*time.Second) {
		now = now.Add(5 * time.Millisecond)
		for i := 0; i < len(flying); {
			f := flying[i]
			if f.done > now {
				i++
				continue
			}
			flying = append(flying[:i:i], flying[i+1:]...)
			if got[f.d]++; got[f.d] == 1 {
				first[f.d] = now
			}
			step(PieceStarted{Digest: f.d, Piece: f.p, From: f.to})
			step(PieceArrived{Digest: f.d, Piece: f.p, From: f.to, Took: 100 * time.Millisecond})
		}
		step(Tick{})
		if now%Time(10*time.Second) == 0 { // both are alive and say so
			for d, name := range names {
				for _, id := range peers {
					step(Received{From: id, Msg: Hello{Digest: d, Size: sizes[name], Reply: true, Have: FullBitmap(LayoutOf(sizes[name]).Pieces())}})
				}
			}
		}
	}
	for d, name := range names {
		t.Logf("%s: %d pieces, the first after %v", name, got[d], time.Duration(first[d]))
		if first[d] == 0 || first[d] > Time(5*time.Second) {
			t.Errorf("%s: a client waits for its first byte (%v)", name, time.Duration(first[d]))
		}
	}
}
