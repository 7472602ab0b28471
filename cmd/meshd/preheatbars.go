package main

import (
	"fmt"
	"io"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/seed/preheat"
)

// maxBars is the most progress bars on a screen. Further layers count in the bar of their image.
const maxBars = 40

// preheatBars draws a progress bar for each layer in each zone. A nil *preheatBars draws nothing.
type preheatBars struct {
	all  *mpb.Progress
	bars map[string]*mpb.Bar
}

// newPreheatBars returns bars that are drawn until end is called. They do not depend on a context:
// mpb panics when a bar is added after its context has ended.
func newPreheatBars(w io.Writer) *preheatBars {
	return &preheatBars{all: mpb.New(mpb.WithOutput(w), mpb.WithWidth(40)), bars: map[string]*mpb.Bar{}}
}

// show updates the bars of a job.
func (b *preheatBars) show(j preheat.Job) {
	if b == nil {
		return
	}
	if len(j.Layers) > 0 {
		b.set(j.Image, j.Total, j.Bytes)
	}
	for _, z := range j.Zones {
		for i, l := range j.Layers {
			hex := l.Digest.Encoded()
			b.set(fmt.Sprintf("  %s %s", z.Zone, hex[:min(12, len(hex))]), max(l.Size, 0)*int64(z.Nodes), z.Layers[i])
		}
	}
}

func (b *preheatBars) set(name string, total, now int64) {
	bar := b.bars[name]
	if bar == nil && len(b.bars) < maxBars {
		bar = b.all.AddBar(total,
			mpb.PrependDecorators(decor.Name(safetext.Line(name), decor.WCSyncSpaceR), decor.CountersKibiByte("% .1f / % .1f", decor.WCSyncSpace)),
			mpb.AppendDecorators(decor.Percentage(decor.WC{W: 5})))
		b.bars[name] = bar
	}
	if bar != nil {
		bar.SetCurrent(now)
	}
}

// end stops drawing and leaves the bars on the screen.
func (b *preheatBars) end() {
	if b == nil {
		return
	}
	for _, bar := range b.bars {
		bar.Abort(false)
	}
	b.all.Wait()
}
