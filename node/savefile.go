package node

import (
	"bytes"
	"context"
	"time"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	saveTagsInterval   = 30 * time.Second
	savePeersInterval  = 5 * time.Second
	savePullsInterval  = 5 * time.Second
	saveTotalsInterval = 10 * time.Minute // the file is written whole, and has up to 140 kB
)

// saveRegularly calls content at every interval, and a last time when ctx is done, and writes the
// result to a file if it has changed. If content returns nil, the file stays as it is. A failed
// write is logged and tried again after the next interval.
func saveRegularly(ctx context.Context, path string, interval time.Duration, content func() []byte) error {
	var saved []byte
	save := func() {
		now := content()
		if now == nil || bytes.Equal(now, saved) {
			return
		}
		if err := atomicfile.Write(path, now, 0o600); err != nil {
			log.Warnw("cannot save file", "err", err)
			return
		}
		saved = now
	}
	for sleep.For(ctx, interval) {
		save()
	}
	save()
	return nil
}
