//go:build !purego

package sha256x2

import (
	"crypto/sha256"
	"encoding/binary"
	"sync"

	"github.com/klauspost/cpuid/v2"
)

// lanesPayOff is false on processors with SHA instructions, where no gain has been measured.
var lanesPayOff = !hasSHA

// laneAssembly returns nil if the processor lacks the instructions, or GODEBUG forbids them.
func laneAssembly() laneFunc {
	permitted := allowed("avx512f") && allowed("avx512bw") && allowed("avx512vl")
	if permitted && cpuid.CPU.Supports(cpuid.AVX512F, cpuid.AVX512BW, cpuid.AVX512VL) {
		return withAVX512
	}
	return nil
}

// width is how many lanes the assembly advances at a time. gen/main.go says why not all.
const width = 8

// laneMemory has a row for each word and a column for each lane. It lives on the heap, where its
// rows are aligned with cache lines. That matters only for speed.
type laneMemory struct {
	schedule [64][width]uint32
	sets     [2][8][width]uint32
}

var laneMemories = sync.Pool{New: func() any { return new(laneMemory) }}

// withAVX512 is AdvanceLanes with AVX-512. The sets share the message schedule.
func withAVX512(sets []LaneStates, data []byte) {
	m := laneMemories.Get().(*laneMemory)
	defer laneMemories.Put(m)
	for first := 0; first < Lanes; first += width {
		m.advance(sets, data, first)
	}
}

// advance is AdvanceLanes for width lanes, from lane first on.
func (m *laneMemory) advance(sets []LaneStates, data []byte, first int) {
	for k := range sets {
		for word := range m.sets[k] {
			for i := range width {
				m.sets[k][word][i] = binary.BigEndian.Uint32(sets[k][first+i][4*word:])
			}
		}
	}
	part := len(data) / Lanes
	for at := 0; at+sha256.BlockSize <= part; at += sha256.BlockSize {
		scheduleLanes(&m.schedule, &data[first*part+at], part)
		for k := range sets {
			roundsLanes(&m.sets[k], &m.schedule)
		}
	}
	for k := range sets {
		for word := range m.sets[k] {
			for i := range width {
				binary.BigEndian.PutUint32(sets[k][first+i][4*word:], m.sets[k][word][i])
			}
		}
	}
}

// scheduleLanes fills w from width blocks that begin stride bytes apart, and adds the constant of
// its round to each row.
//
//go:noescape
func scheduleLanes(w *[64][width]uint32, first *byte, stride int)

// roundsLanes advances the state of each lane over its block in w.
//
//go:noescape
func roundsLanes(s *[8][width]uint32, w *[64][width]uint32)
