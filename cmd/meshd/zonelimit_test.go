package main

import (
	"strings"
	"testing"

	"github.com/meshd-project/meshd/node/admin/fleet"
)

func TestFleetSaysWhichLimitAZoneHas(t *testing.T) {
	for name, row := range map[string]struct {
		limits []int64 // of the hosts
		want   string
	}{
		"none":        {[]int64{0, 0}, ""},
		"the same":    {[]int64{1e6, 1e6}, "Zone east is limited to 1MB/s (8 Mbit/s).\n"},
		"one without": {[]int64{1e6, 0}, "The hosts of zone east disagree on its limit: no limit, 1MB/s (8 Mbit/s). Run meshd limits --zone RATE on one of them.\n"},
	} {
		hosts := []fleet.Host{{Zone: "east", Silent: "no response"}}
		for _, limit := range row.limits {
			hosts = append(hosts, fleet.Host{Zone: "east", ZoneLimit: limit})
		}
		var out strings.Builder
		printZoneLimit(&out, fleet.SumZoneBytes(hosts, nil)[0])
		if out.String() != row.want {
			t.Errorf("%s: %q, want %q", name, &out, row.want)
		}
	}
}
