package demo

import (
	"io"
	"sync/atomic"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/meshd-project/meshd/internal/safetext"
)

// newProgress shows the progress of all pulls together: a bar if w is a terminal, and otherwise a line
// after each quarter of the total bytes. The pulls call add, concurrently, with the number of bytes that
// arrive. done leaves the bar on the screen.
func newProgress(w io.Writer, total int64) (add func(n int), done func()) {
	f := safetext.Terminal(w)
	if f == nil {
		var sum atomic.Int64
		return func(n int) {
			now := sum.Add(int64(n))
			if quarter := now * 4 / total; quarter != (now-int64(n))*4/total {
				safetext.Fprintf(w, "pulled %d %%\n", quarter*25)
			}
		}, func() {}
	}
	all := mpb.New(mpb.WithOutput(f), mpb.WithWidth(50))
	bar := all.AddBar(total,
		mpb.PrependDecorators(decor.Name("pulling "), decor.CountersKibiByte("% .1f / % .1f")),
		mpb.AppendDecorators(decor.Percentage(), decor.Name("  "), decor.AverageSpeed(decor.SizeB1024(0), "% .0f")))
	return bar.IncrBy, func() {
		bar.Abort(false)
		all.Wait()
	}
}
