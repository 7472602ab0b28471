package report

import (
	"fmt"
	"strings"
	"time"
)

// StalledError says that a run stopped before all pulls had ended, and what each host was waiting
// for.
type StalledError struct {
	At    time.Duration `json:"at_ns"` // virtual time
	Why   string        `json:"why"`
	Waits []string      `json:"waits"` // one line for each host that waits, at most maxWaits
	More  int           `json:"more"`  // lines left out
}

// maxWaits is how many waiting hosts a StalledError describes at most.
const maxWaits = 20

// NewStalled returns a StalledError. waits has a line for each host that waits; the error keeps
// the first maxWaits and the number of the others.
func NewStalled(at time.Duration, why string, waits []string) *StalledError {
	n := min(len(waits), maxWaits)
	return &StalledError{At: at, Why: why, Waits: waits[:n], More: len(waits) - n}
}

func (e *StalledError) Error() string { return strings.Join(e.Lines(), "\n") }

// Lines implements safetext.Multiline.
func (e *StalledError) Lines() []string {
	lines := []string{fmt.Sprintf("stopped at %v: %s", e.At.Round(time.Millisecond), e.Why)}
	for _, w := range e.Waits {
		lines = append(lines, "  "+w)
	}
	if e.More > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", e.More))
	}
	return lines
}

// Progress is how far a run is.
type Progress struct {
	Virtual time.Duration // virtual time since the start
	Pieces  int64         // stored so far
	Total   int64         // that all hosts need
	Open    int           // hosts that have not finished
}
