package lab

import (
	"io"

	"github.com/meshd-project/meshd/netsim/report"
)

// Options are the settings of a run that are not part of the scenario.
type Options struct {
	Progress io.Writer // receives a line for each step, if set
	Chain    bool      // run a chain of plain caching proxies instead of a mesh, as a baseline
	Proxies  bool      // run a plain caching proxy in place of each seed, and no mesh; it overrides Chain
	Direct   bool      // run no processes, so that clients pull from the registry; it overrides both
	Logs     string    // keep the complete logs of the nodes, with debug messages, in this directory, if set
}

// The systems that the lab runs, as Result.System names them.
const (
	systemMesh    = "lab"
	systemChain   = "chain"
	systemProxies = "proxies"
	systemDirect  = "direct"
)

func (o Options) system() string {
	switch {
	case o.Direct:
		return systemDirect
	case o.Proxies:
		return systemProxies
	case o.Chain:
		return systemChain
	}
	return systemMesh
}

// Result is the result of a run in the form of a simulated one, plus figures that only the lab
// has. Figures that cannot be seen from outside a process are 0; see spec.Scenario.Result.
type Result struct {
	report.Result
	WallS float64 `json:"wall_s"`
	// Runs is the number of runs that Median summed up, and OriginCopiesMost the largest number of
	// copies that the registry sent in one of them.
	Runs             int     `json:"runs"`
	OriginCopiesMost float64 `json:"origin_copies_most"`
	// IntoZoneWire is like IntoZone, but counts all IP packets, with control messages and the
	// mesh's maintenance. IntoZone itself counts the TCP payload of data ports and the registry.
	IntoZoneWire map[string]float64 `json:"into_zone_wire"`
	Congestion   string             `json:"tcp_congestion_control"`
	// Links has the link of each zone, in the order of the scenario.
	Links []Link `json:"links"`
	// RaceBytes is what the nodes of each zone have read to test whether the registry beats their peers.
	RaceBytes map[string]int64 `json:"race_bytes,omitempty"`
	// CPUS is the CPU time of all nodes (or proxies) during the pulls, in seconds, and CPUPerGiB the
	// same for each GiB that clients got.
	CPUS      float64 `json:"cpu_s"`
	CPUPerGiB float64 `json:"cpu_s_per_gib"`
	// CPUBusy is the busy share of the machine's CPU during the pulls, CPULab the share that the
	// lab used (without interrupts and killed nodes). If CPUBusy is near 1, the times say more
	// about the machine than about the mesh.
	CPUBusy float64 `json:"cpu_busy"`
	CPULab  float64 `json:"cpu_lab"`
	// RouterLateS is the mean delay of packets between zones that is due to a busy CPU.
	RouterLateS float64 `json:"router_late_s"`
	// Errors has the errors of failed hosts by name, without those that faults killed.
	Errors map[string]string `json:"errors,omitempty"`
}

// Link is what the link between a zone and the rest of the network carried during the pulls.
type Link struct {
	Zone string `json:"zone"`
	// InCopies and OutCopies are the bytes of all IP packets, divided by the size of the image.
	InCopies  float64 `json:"in_copies"`
	OutCopies float64 `json:"out_copies"`
	// InDrops and OutDrops count dropped packets. A run of TCP segments counts as one.
	InDrops  int64 `json:"in_drops"`
	OutDrops int64 `json:"out_drops"`
}
