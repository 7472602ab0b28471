package node

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/node/config"
)

const (
	saveTagsInterval   = 30 * time.Second
	savePeersInterval  = 5 * time.Second
	savePullsInterval  = 5 * time.Second
	saveTotalsInterval = 10 * time.Minute // the file is written whole, and has up to 70 kB
)

// saveTags keeps the tags file up to date until ctx is done.
func (n *node) saveTags(ctx context.Context) error {
	return saveLines(ctx, n.path(TagsFile), saveTagsInterval, &tagLines{current: func() []mirror.Tag {
		return n.lateClock.toSave(slices.Concat(n.mirror.Tags(), n.mirror.RangeGrants(), n.hub.Tags()))
	}})
}

// savedTags returns the tags that the last run has saved.
func (n *node) savedTags() []mirror.Tag {
	tags := readTags(n.path(TagsFile))
	if n.lateClock == nil {
		n.lateClock = newLateClock(tags)
	}
	return n.lateClock.restored(tags)
}

// savePeers keeps the peers file up to date until ctx is done.
func (n *node) savePeers(ctx context.Context) error {
	return saveRegularly(ctx, n.path(PeersFile), savePeersInterval, n.bootstrap.PeersFile)
}

// savePulls reads the pulls of earlier runs, and keeps their file up to date until ctx is done.
func (n *node) savePulls(ctx context.Context) error {
	path := n.path(config.PullsFile)
	if text, err := os.ReadFile(path); err == nil {
		n.pulled.Restore(text)
	}
	return saveLines(ctx, path, savePullsInterval, n.pulled)
}

// runHistory reads the totals of earlier runs, measures the traffic until ctx is done, and keeps the
// file of the totals up to date.
func (n *node) runHistory(ctx context.Context) error {
	path := n.path(config.TotalsFile)
	if text, err := os.ReadFile(path); err == nil {
		n.history.Totals.Restore(text)
	}
	measured, done := context.WithCancel(context.WithoutCancel(ctx))
	var saving errgroup.Group
	saving.Go(func() error { return saveRegularly(measured, path, saveTotalsInterval, n.history.Totals.Text) })
	err := n.history.Run(ctx, n.exchange.Status)
	done()
	return errors.Join(err, saving.Wait())
}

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
