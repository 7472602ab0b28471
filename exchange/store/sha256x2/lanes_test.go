package sha256x2

import (
	"crypto/sha256"
	"slices"
	"testing"
)

// The assembly is tested wherever it can run, also where AdvanceLanes does not choose it.
func FuzzLanes(f *testing.F) {
	advance := laneAssembly()
	if advance == nil {
		f.Skip("the processor lacks AVX-512, or GODEBUG turns it off")
	}
	for _, n := range []int{0, 1024, 1025, 2048 + 63, 9<<10 + 7} {
		f.Add(sample(n), sample(1024), n%2 == 0)
	}
	ones := slices.Repeat([]byte{0xff}, 2048)
	f.Add(ones, ones, true)
	f.Fuzz(func(t *testing.T, data, states []byte, both bool) {
		data = data[len(data)%(Lanes*sha256.BlockSize):] // at any alignment in memory
		got := make([]LaneStates, 2)
		for i := range 2 * Lanes {
			states = states[copy(got[i/Lanes][i%Lanes][:], states):]
		}
		if !both {
			got = got[:1]
		}
		want := slices.Clone(got)
		advance(got, data)
		lanesInTurn(want, data)
		if !slices.Equal(got, want) {
			t.Errorf("got %x, want %x", got, want)
		}
	})
}

func TestWrongLanesAreNotUsed(t *testing.T) {
	got, err := selfTestLanes(func(sets []LaneStates, data []byte) {
		lanesInTurn(sets, data)
		sets[1][Lanes-1][0] ^= 1
	})
	if got != nil || err == nil {
		t.Errorf("the self-test passed: %v", err)
	}
}
