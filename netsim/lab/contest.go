package lab

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
)

// Contest is the result of RunContest.
type Contest struct {
	Scenario string  `json:"scenario"`
	System   string  `json:"system"`
	Together Pulls   `json:"together"` // all hosts but one, as the scenario's arrivals say
	Later    Pulls   `json:"later"`    // the last host, when the others have the image
	CPUBusy  float64 `json:"cpu_busy"` // share of the machine's CPU that was busy while the hosts pulled together
}

// Pulls are pulls that ran at the same time.
type Pulls struct {
	Hosts        int     `json:"hosts"`
	Failed       int     `json:"failed"`
	OriginCopies float64 `json:"origin_copies"` // bytes of blobs that left the registry, over the image's size
	LastS        float64 `json:"last_s"`        // longest time of a host, from its start to the unpacked image
	// CPUS is the CPU time of the system's own processes on all hosts, ContainerdCPUS that of
	// containerd, in seconds.
	CPUS           float64 `json:"cpu_s"`
	ContainerdCPUS float64 `json:"containerd_cpu_s"`
	// Written is what all these processes have left for the disks to write, over the image's size.
	Written float64 `json:"written"`
}

// WriteContests writes a table with a line for each result.
func WriteContests(w io.Writer, all ...*Contest) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "\t\tall at once\t\t\t\t\tone later\t\t\t\t\t\t")
	fmt.Fprintln(t, "scenario\tsystem\torigin\tlast s\tCPU s\tcontainerd\tfailed\torigin\tlast s\tCPU s\tcontainerd\twritten\tbusy\t")
	for _, c := range all {
		a, b := c.Together, c.Later
		safetext.Fprintf(t, "%s\t%s\t%.2f\t%.1f\t%.1f\t%.1f\t%d\t%.2f\t%.1f\t%.1f\t%.1f\t%.2f\t%.0f %%\t\n", c.Scenario, c.System,
			a.OriginCopies, a.LastS, a.CPUS, a.ContainerdCPUS, a.Failed+b.Failed, b.OriginCopies, b.LastS, b.CPUS, b.ContainerdCPUS, b.Written, 100*c.CPUBusy)
	}
	return t.Flush()
}
