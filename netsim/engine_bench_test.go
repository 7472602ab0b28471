//go:build unix

package netsim

import (
	"context"
	"fmt"
	"runtime/metrics"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/netsim/report"
)

// BenchmarkTenThousand simulates the pull of 1 GiB by 10,000 nodes with real cores, and by fewer
// nodes for comparison.
func BenchmarkTenThousand(b *testing.B) {
	for _, size := range []struct{ zones, hosts int }{{5, 200}, {2, 1000}, {10, 1000}} {
		b.Run(fmt.Sprintf("%dx%d", size.zones, size.hosts), func(b *testing.B) {
			if testing.Short() && size.zones*size.hosts > 1000 {
				b.Skip("long")
			}
			for b.Loop() {
				measure(b, fmt.Sprintf(`
zones: [{name: home, hosts: %d, seeds: 4}, {name: z, count: %d, hosts: %d}]
layers: [{size: 1GiB}]`, size.hosts, size.zones-1, size.hosts))
			}
		})
	}
}

// measure simulates a scenario and reports wall time, CPU time for each stored piece, and peak
// memory.
func measure(b *testing.B, text string) {
	s := parse(b, text)
	began, cpu := time.Now(), processorTime(b)
	w, err := newWorld(s)
	if err != nil {
		b.Fatal(err)
	}
	var peak uint64
	pieces := int64(1)
	err = w.play(context.Background(), Options{Progress: func(p report.Progress) {
		sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
		metrics.Read(sample)
		peak, pieces = max(peak, sample[0].Value.Uint64()-sample[1].Value.Uint64()), p.Pieces
	}})
	if err != nil {
		b.Fatal(err)
	}
	var msgs int64
	for _, h := range w.hosts {
		msgs += h.counts.Messages
	}
	b.ReportMetric(time.Since(began).Seconds(), "wall-s")
	b.ReportMetric((processorTime(b)-cpu).Seconds()*1e6/float64(pieces), "cpu-us/piece")
	b.ReportMetric(float64(msgs)/float64(pieces), "messages/piece")
	b.ReportMetric(float64(peak)/(1<<20), "peak-MiB")
	b.ReportMetric(float64(w.Now)/1e9, "virtual-s")
	b.ReportMetric(0, "ns/op")
}

// processorTime returns the CPU time of the process so far.
func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
