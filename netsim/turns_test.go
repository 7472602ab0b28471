package netsim

import "testing"

// The pull ends while TCP still starts slowly. Connections to the home zone are warm first, which must
// not keep the other zones from giving each other pieces.
func TestSmallImageLeavesItsZoneOnce(t *testing.T) {
	r := mustRun(t, `
zones:
  - {name: home, hosts: 7, in: 500Mbit/s, out: 500Mbit/s}
  - {name: far, count: 2, hosts: 7, in: 500Mbit/s, out: 500Mbit/s}
host: {up: 10Gbit/s, down: 10Gbit/s}
wan: {rtt: 40ms}
origin: {zone: home, egress: 10Gbit/s, rtt: 2ms}
layers: [{size: 29800kB}, {size: 3500kB}, {size: 620kB}]
pull: {manifest: true}`, Options{})
	slowest(t, r, "home")
	var sent float64
	for _, link := range r.Links {
		if link.Name == "out of home" {
			sent = float64(link.Bytes) / float64(r.Bytes)
		}
	}
	if sent < 1 || sent > 1.25 {
		t.Errorf("%.2f copies leave the home zone, want 1 to 1.25", sent)
	}
}
