package sim

import (
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/report"
)

// barAfter is how long a run takes before it gets a progress bar.
const barAfter = time.Second

// progress shows the progress of runs on a terminal. Only one goroutine may use it.
type progress struct {
	out   *os.File // nil: not a terminal
	label string
	began time.Time
	all   *mpb.Progress
	bar   *mpb.Bar // of the present run; nil if it has none
	now   atomic.Pointer[report.Progress]
}

func newProgress(w io.Writer) *progress {
	return &progress{out: safetext.Terminal(w)}
}

func (b *progress) begin(label string) { b.label, b.began = label, time.Now() }

func (b *progress) show(p report.Progress) {
	if b.out == nil || time.Since(b.began) < barAfter {
		return
	}
	b.now.Store(&p)
	if b.bar == nil {
		b.all = mpb.New(mpb.WithOutput(b.out), mpb.WithWidth(32))
		b.bar = b.all.AddBar(p.Total, mpb.BarRemoveOnComplete(), mpb.PrependDecorators(decor.Name(safetext.Line(b.label)+" ")),
			mpb.AppendDecorators(decor.Percentage(), decor.Any(func(decor.Statistics) string {
				return fmt.Sprintf("  %.1f s simulated, %d hosts to go", b.now.Load().Virtual.Seconds(), b.now.Load().Open)
			})))
	}
	b.bar.SetCurrent(p.Pieces)
}

// end removes the bar.
func (b *progress) end() {
	if b.bar != nil {
		b.bar.Abort(true)
		b.all.Wait()
		b.bar = nil
	}
}
