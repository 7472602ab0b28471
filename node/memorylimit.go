package node

import (
	"math"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// heapShare is the share of the cgroup's memory limit that Go's collector aims for. The limit also
// has to cover socket buffers, the program's code and blobs that are not on the disk yet.
const heapShare = 0.7

// LimitHeap makes Go's collector work harder as the process nears its cgroup's memory limit. It
// does nothing if GOMEMLIMIT is set.
func LimitHeap() {
	limit, err := memlimit.Set(memlimit.WithRatio(heapShare))
	if err != nil {
		log.Infow("cannot read the memory limit of the cgroup: set GOMEMLIMIT if there is one", "err", err)
	} else if limit < math.MaxInt64 {
		log.Infow("memory limit of the garbage collector", "bytes", limit)
	}
}

// memoryLimit returns the lowest memory limit of this process's cgroup and those above it, in
// bytes, or 0 if there is none.
func memoryLimit() int64 {
	limit, err := memlimit.FromCgroup()
	if err != nil {
		return 0
	}
	return int64(min(limit, math.MaxInt64))
}
