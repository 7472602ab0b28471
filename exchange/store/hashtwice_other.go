//go:build !amd64 || purego

package store

// StepsAreCheap reports whether a Summer computes a Step in the same pass as the hash.
func StepsAreCheap() bool { return false }

// hashTwice advances two states of SHA-256 over the same whole blocks.
func hashTwice(a, b State, blocks []byte) (State, State) { return hashInTurn(a, b, blocks) }
