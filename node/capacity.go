package node

import (
	"context"
	"runtime/metrics"
	"time"

	"github.com/prometheus/procfs"

	"github.com/meshd-project/meshd/internal/openfiles"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/config"
)

const (
	maxPeersOfHost = 1024
	maxPeersOfSeed = 8 * maxPeersOfHost // all hosts connect to a seed

	capacityInterval = 5 * time.Second  // between two checks of the limits
	capacityRepeat   = 10 * time.Minute // between two warnings about the same limit
)

// maxPeers returns how many peers may be connected to the node at the same time.
func maxPeers(cfg *config.Config) int {
	if cfg.Seed {
		return maxPeersOfSeed
	}
	return maxPeersOfHost
}

// capacity is a limited resource of which each connected peer uses some.
type capacity struct {
	warning string
	limit   int64 // 0 if there is none
	used    func() int64
	warned  time.Time
}

// check logs the warning if four fifths of the limit are used, and reports whether it has.
func (c *capacity) check(now time.Time) bool {
	used := c.used()
	if c.limit <= 0 || used < c.limit-c.limit/5 || now.Sub(c.warned) < capacityRepeat {
		return false
	}
	c.warned = now
	log.Warnw(c.warning, "used", used, "limit", c.limit)
	return true
}

// watchCapacity warns before the node runs out of connections, open files or memory, until ctx is done.
func (m *mesh) watchCapacity(ctx context.Context) error {
	all := []*capacity{{
		warning: "close to the connection limit, above which peers are disconnected",
		limit:   int64(maxPeers(m.cfg)), used: func() int64 { return int64(len(m.host.Network().Conns())) },
	}, {
		warning: "close to the memory limit: raise it, see docs/limits.md",
		limit:   memoryLimit(), used: memoryInUse,
	}}
	if self, err := procfs.Self(); err == nil {
		limits, _ := self.Limits()
		all = append(all, &capacity{
			warning: "close to the limit of open files: raise it with LimitNOFILE or ulimit -n",
			limit:   int64(limits.OpenFiles), used: func() int64 {
				n, err := self.FileDescriptorsLen()
				if openfiles.Exhausted(err) { // counting takes a descriptor too
					return int64(limits.OpenFiles)
				}
				return int64(n)
			},
		})
	}
	for sleep.For(ctx, capacityInterval) {
		for _, c := range all {
			c.check(time.Now())
		}
	}
	return nil
}

// memoryInUse returns the bytes that the Go runtime has taken from the kernel and not given back.
func memoryInUse() int64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64() - s[1].Value.Uint64())
}
