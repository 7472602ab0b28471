package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/meshd-project/meshd/internal/units"
)

// checkCacheSize reports an image or model that does not fit into the cache. Its last files evict its
// first ones, which the next pull needs first. The check names no image, because anybody on the host may
// read it.
func (n *Node) checkCacheSize(context.Context) []Check {
	limit, size := n.Config.Store.CacheSize, n.LargestPull(time.Now().Add(-7*24*time.Hour))
	if limit == 0 || size <= int64(limit) {
		return nil
	}
	return one(Warn, "cache size",
		fmt.Sprintf("too small: a model or image of %s was pulled within the last week, and the cache holds %s, so each pull fetches it again", units.Rounded(size), limit),
		fmt.Sprintf("set --cache-size to %s or more; sudo meshd pulls --since 7d names it", cacheFor(size)))
}

// cacheFor returns a round cache size of which nine tenths are enough for size bytes. A full cache
// shrinks to nine tenths.
func cacheFor(size int64) units.Bytes {
	need, unit := size+size/9, int64(1<<20)
	if need > 1<<30 {
		unit = 1 << 30
	}
	return units.Bytes((need/unit + 1) * unit)
}
