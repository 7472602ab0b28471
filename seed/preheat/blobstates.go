package preheat

// blobStates has the states of a job's blobs at one node. A dataset may have 65,536 files and a job hundreds of
// nodes, so a blob that waits or has arrived takes one byte.
type blobStates struct {
	arrived []bool         // by the position of the blob in the job; nil if the states are not known
	begun   map[int]report // states of other blobs that the node has begun
	rest    report         // state of all others
}

func newBlobStates(blobs int) blobStates {
	return blobStates{arrived: make([]bool, blobs), begun: make(map[int]report), rest: report{State: Queued}}
}

// set records the state of a blob with this size.
func (b *blobStates) set(r report, size int64) {
	b.arrived[r.Layer] = r.State == Succeeded && r.Bytes == size
	if b.arrived[r.Layer] {
		delete(b.begun, r.Layer)
		return
	}
	b.begun[r.Layer] = r
}

// get returns the state of a blob with this size.
func (b *blobStates) get(blob int, size int64) report {
	if blob < len(b.arrived) && b.arrived[blob] {
		return report{State: Succeeded, Bytes: size}
	}
	if r, ok := b.begun[blob]; ok {
		return r
	}
	return b.rest
}

// anyBegun reports whether any running or failed blob matches.
func (b *blobStates) anyBegun(match func(report) bool) bool {
	for _, r := range b.begun {
		if match(r) {
			return true
		}
	}
	return false
}

// end ends the job on the node. Each blob that has not ended gets the state s with this reason.
func (b *blobStates) end(s State, reason string) {
	for i, r := range b.begun {
		if !r.State.Ended() {
			r.State, r.Reason = s, reason
			b.begun[i] = r
		}
	}
	b.rest = report{State: s, Reason: reason}
}

// all returns the states of all blobs, as users of the package get them.
func (b *blobStates) all(blobs []Layer) []NodeLayer {
	if b.arrived == nil {
		return nil
	}
	layers := make([]NodeLayer, len(blobs))
	for i, l := range blobs {
		r := b.get(i, l.Size)
		layers[i] = NodeLayer{Digest: l.Digest, State: r.State, Bytes: r.Bytes, Reason: r.Reason}
	}
	return layers
}
