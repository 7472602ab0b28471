package wire

import "net/http"

// headerCheckpoints has the number of parts for which there are checkpoints.
const (
	headerCheckpoints = "Meshd-Checkpoints"
	checkpointParts   = "16"
)

// CheckpointsSize is the length in bytes of the checkpoints that may follow a piece.
const CheckpointsSize = 2 * 16 * StateSize

// SetCheckpoints makes a request ask for the checkpoints of its piece, or a response announce them.
func SetCheckpoints(h http.Header) { h[headerCheckpoints] = []string{checkpointParts} }

// HasCheckpoints reads what SetCheckpoints wrote.
func HasCheckpoints(h http.Header) bool { return h.Get(headerCheckpoints) == checkpointParts }
