package bench

import (
	"fmt"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
)

// job is work that meshd and a reference do in turns, at a small and at a large size.
type job struct {
	name      string
	what      string // for the table, with %d for the size
	sizes     [2]int
	run       func(g *rig, size int) // notes a cost for both sides in each round of b.Loop
	reference string
	atMost    float64 // the goal for the ratio; 0 if there is none
	peers     int     // further nodes
	byClock   bool    // the table has the time that passes, not the CPU time
}

// cost is what one side has needed in one round, in seconds.
type cost struct{ clock, cpu float64 }

func runJobs(b *testing.B, jobs []job) {
	for _, j := range jobs {
		b.Run(j.name, func(b *testing.B) {
			for _, size := range j.sizes {
				b.Run(strconv.Itoa(size), func(b *testing.B) {
					g := startRig(b, 1+j.peers)
					j.run(g, size)
					j.report(b, size, medianMillis(g.ours), medianMillis(g.reference))
				})
			}
		})
	}
}

func (j job) report(b *testing.B, size int, ours, reference cost) {
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ours.clock, "ms")
	b.ReportMetric(ours.cpu, "cpu-ms")
	b.ReportMetric(reference.clock, "reference-ms")
	b.ReportMetric(reference.cpu, "reference-cpu-ms")
	row := table.Row{
		What: fmt.Sprintf(j.what, size), Unit: "ms of CPU", Ours: ours.cpu,
		Reference: reference.cpu, ReferenceName: j.reference, Goal: table.Goal{AtMost: j.atMost},
	}
	if j.byClock {
		row.Unit, row.Ours, row.Reference = "ms", ours.clock, reference.clock
	}
	table.Add(row)
}

// medianMillis returns the medians of the rounds in milliseconds.
func medianMillis(rounds []cost) cost {
	var clock, cpu []float64
	for _, c := range rounds {
		clock = append(clock, 1000*c.clock)
		cpu = append(cpu, 1000*c.cpu)
	}
	return cost{table.Median(clock), table.Median(cpu)}
}

// note records a round.
func (g *rig) note(ours, reference cost) {
	g.ours = append(g.ours, ours)
	g.reference = append(g.reference, reference)
}

// both is a round in which the node and nginx do the same work.
func (g *rig) both(work func(server) error) {
	g.note(g.measure(g.meshd, work), g.measure(g.nginx, work))
}

// warm has the node and nginx do some work once, and then measures it again and again.
func (g *rig) warm(work func(server) error) {
	harness.Must(g.b, work(g.meshd))
	harness.Must(g.b, work(g.nginx))
	for g.b.Loop() {
		g.both(work)
	}
}

// measure returns what work costs a server, with what the server does for it afterwards.
func (g *rig) measure(s server, work func(server) error) cost {
	before := g.cpuWhenIdle(s)
	start := time.Now()
	harness.Must(g.b, work(s))
	return cost{clock: time.Since(start).Seconds(), cpu: g.cpuWhenIdle(s) - before}
}

// cpuWhenIdle waits until a server uses less than 2 % of a core, for at most two seconds. It returns
// the server's CPU time so far.
func (g *rig) cpuWhenIdle(s server) float64 {
	const step = 50 * time.Millisecond
	used := func() (sum float64) {
		for _, p := range s.processes {
			sum += cpuSeconds(g.b, p)
		}
		return sum
	}
	for range 2 * time.Second / step {
		before := used()
		time.Sleep(step)
		if used()-before < 0.02*step.Seconds() {
			break
		}
	}
	return used()
}

// command runs a program and returns what it has cost.
func (g *rig) command(cmd *exec.Cmd) cost {
	start := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		g.b.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return cost{time.Since(start).Seconds(), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()}
}
