package fleet

import (
	"time"

	"github.com/meshd-project/meshd/node/admin/history"
)

// maxSteps is the most steps that a Traffic has. It keeps the latest ones.
const maxSteps = 120

// Traffic describes how fast a host has received bytes in the last hour. `meshd sim plan` derives
// the rates of links from it. Rates are in bytes per second, and 0 if there is none.
type Traffic struct {
	StepSeconds int64  `json:"step_seconds"`
	Steps       []Step `json:"steps"`
	Near        int64  `json:"near"`                 // of the fastest peer in the host's zone
	Far         int64  `json:"far"`                  // of the fastest peer in another zone
	Download    int64  `json:"download"`             // the node's limit
	Upload      int64  `json:"upload"`               // the node's limit
	Origin      int64  `json:"origin"`               // the node's limit
	ZoneLimit   int64  `json:"zone_limit,omitempty"` // the limit of the node's zone
	// These settings of the node change where its bytes come from.
	KeepInZone   bool `json:"keep_in_zone,omitempty"`
	WaitForPeers bool `json:"wait_for_peers,omitempty"`
}

// Step is the bytes that a host got from each kind of source in a short time, and sent to peers.
type Step struct {
	At        int64  `json:"at"` // its start, in seconds since 1970
	Zone      int64  `json:"zone,omitempty"`
	OtherZone int64  `json:"other_zone,omitempty"`
	Origin    int64  `json:"origin,omitempty"`
	Out       int64  `json:"out,omitempty"`
	Steady    Steady `json:"steady,omitzero"`
}

// Steady is the part of a Step in which the host waited for bytes without a break.
type Steady struct {
	Millis    int64 `json:"ms"`
	Zone      int64 `json:"zone,omitempty"`
	OtherZone int64 `json:"other_zone,omitempty"`
	Origin    int64 `json:"origin,omitempty"`
}

// NewTraffic returns a Traffic with the latest of some steps.
func NewTraffic(steps []history.Step) *Traffic {
	t := &Traffic{StepSeconds: int64(history.StepLength / time.Second), Steps: []Step{}}
	for _, s := range steps[max(0, len(steps)-maxSteps):] {
		steady := Steady{s.Steady.Time.Milliseconds(), s.Steady.Zone, s.Steady.OtherZone, s.Steady.Origin}
		t.Steps = append(t.Steps, Step{s.Start.Unix(), s.BytesIn.Zone, s.BytesIn.OtherZone, s.BytesIn.Origin, s.BytesOut, steady})
	}
	return t
}
