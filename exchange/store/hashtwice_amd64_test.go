//go:build !purego

package store

import (
	"crypto/sha256"
	"testing"
)

// checkAssembly compares each way that this processor has with crypto/sha256, also those that hashTwice
// does not choose here.
func checkAssembly(t *testing.T, a, b State, blocks []byte) {
	t.Helper()
	wantA, wantB := hashInTurn(a, b, blocks)
	for _, way := range []struct {
		name   string
		usable bool
		twice  func(a, b *State, blocks []byte)
	}{
		{"SHA", useSHA, twiceWithSHA},
		{"AVX2", useAVX2, twiceWithAVX2},
	} {
		if gotA, gotB := a, b; way.usable {
			if way.twice(&gotA, &gotB, blocks); gotA != wantA || gotB != wantB {
				t.Errorf("%s, %d bytes: got %x and %x, want %x and %x", way.name, len(blocks), gotA, gotB, wantA, wantB)
			}
		}
	}
}

func TestAssemblyAgreesWithStandardLibrary(t *testing.T) {
	for n := range 40 {
		data := sample(uint64(n), 2*sha256.Size+n+n*sha256.BlockSize)[n:] // at any alignment in memory
		checkAssembly(t, State(data), State(data[sha256.Size:]), data[2*sha256.Size:])
	}
}

func FuzzAssembly(f *testing.F) {
	f.Add([]byte{}, []byte{}, []byte{})
	f.Add(sample(1, 32), sample(2, 32), sample(3, 1000))
	f.Fuzz(func(t *testing.T, first, second, data []byte) {
		var a, b State
		copy(a[:], first)
		copy(b[:], second)
		checkAssembly(t, a, b, data[:len(data)-len(data)%sha256.BlockSize])
	})
}
