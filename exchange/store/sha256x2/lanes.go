package sha256x2

import (
	"crypto/sha256"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
)

// Lanes is how many parts AdvanceLanes hashes side by side.
const Lanes = 16

// LaneStates has a State for each lane.
type LaneStates [Lanes]State

// laneFunc is an implementation of AdvanceLanes.
type laneFunc func(sets []LaneStates, data []byte)

// chosenLanes returns nil if no assembly is used.
var chosenLanes = sync.OnceValues(func() (laneFunc, error) {
	if !lanesPayOff {
		return nil, nil
	}
	return selfTestLanes(laneAssembly())
})

// FastLanes reports whether AdvanceLanes is faster than Advance on this processor.
func FastLanes() bool {
	advance, _ := chosenLanes()
	return advance != nil
}

// AdvanceLanes cuts data into Lanes equal parts, and advances state i of one or two sets over
// part i. The length of a part must be a multiple of sha256.BlockSize.
func AdvanceLanes(sets []LaneStates, data []byte) {
	if len(data)%(Lanes*sha256.BlockSize) != 0 {
		panic("sha256x2: a lane ends inside a block")
	}
	advance, _ := chosenLanes()
	if advance == nil {
		advance = lanesInTurn
	}
	advance(sets, data)
}

// selfTestLanes returns advance, which may be nil, unless it differs from crypto/sha256.
func selfTestLanes(advance laneFunc) (laneFunc, error) {
	if advance == nil {
		return nil, nil
	}
	random := rand.NewChaCha8([32]byte{})
	data := make([]byte, Lanes*3*sha256.BlockSize)
	_, _ = random.Read(data)
	got := make([]LaneStates, 2)
	for i := range Lanes {
		_, _ = random.Read(got[0][i][:])
		_, _ = random.Read(got[1][i][:])
	}
	want := slices.Clone(got)
	advance(got, data)
	lanesInTurn(want, data)
	if !slices.Equal(got, want) {
		return nil, errors.New("AVX-512 assembly differs from crypto/sha256")
	}
	return advance, nil
}

// lanesInTurn is AdvanceLanes for any processor.
func lanesInTurn(sets []LaneStates, data []byte) {
	part := len(data) / Lanes
	for k := range sets {
		for i, state := range sets[k] {
			h := Resume(state, 0)
			_, _ = h.Write(data[i*part:][:part])
			sets[k][i] = StateOf(h)
		}
	}
}
