package wire

import "net/http"

// headerState has the inner state of the blob's SHA-256 at the start of the piece, in base64
// without padding.
const headerState = "Meshd-State"

// StateSize is the length of an inner state of SHA-256 in bytes.
const StateSize = 32

// SetState writes the state at the start of a piece into the headers of a response. The zero state
// means that it is not known, and is left out.
func SetState(h http.Header, state [StateSize]byte) {
	if state != [StateSize]byte{} {
		setBytes(h, headerState, state[:])
	}
}

// ParseState reads what SetState wrote. A state is only a hint, so an invalid one counts as none.
func ParseState(h http.Header) (state [StateSize]byte) {
	b, _ := getBytes(h, headerState, StateSize, StateSize)
	copy(state[:], b)
	return state
}
