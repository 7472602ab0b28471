package lab

import (
	"fmt"
	"io"
	"math"
	"text/tabwriter"

	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/netsim/plan"
)

// A plan counts as right if it differs from the rollout that follows by no more than these shares.
const (
	maxPlanTimeError  = 0.20
	maxPlanBytesError = 0.05
)

// Forecast is a plan that was made from a running mesh, and the rollout that followed it.
type Forecast struct {
	Scenario string     `json:"scenario"` // the file that the plan made of the mesh
	Plan     *plan.Plan `json:"plan"`
	Measured *Result    `json:"lab"`
}

// Write writes the planned and the measured figures, and reports whether they agree. For a link
// that carries less than the image, the error is measured as a share of the image.
func (f *Forecast) Write(w io.Writer) (right bool, err error) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "figure\tplan\tlab\terror")
	right = true
	row := func(name string, planned, measured, whole, most float64) {
		diff, mark := (planned-measured)/whole, ""
		if !(math.Abs(diff) <= most) {
			right, mark = false, " !"
		}
		safetext.Fprintf(t, "%s\t%.2f\t%.2f\t%+.1f %%%s\n", name, planned, measured, 100*diff, mark)
	}
	planned, m := &f.Plan.AsItIs, f.Measured
	row("last host, s", planned.LastS, m.LastS, m.LastS, maxPlanTimeError)
	imageMB := float64(m.Bytes) / 1e6
	for i, z := range f.Plan.Zones {
		copies := m.IntoZone[z.Name]
		row("into "+z.Name+", MB", float64(planned.Rollout.In[i])/1e6, copies*imageMB, max(copies, 1)*imageMB, maxPlanBytesError)
	}
	safetext.Fprintf(t, "processors busy\t\t%.0f %%\t\n", 100*m.CPUBusy)
	return right && m.Failed == 0, t.Flush()
}
