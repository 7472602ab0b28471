package topology

import (
	"testing"
	"time"

	"github.com/meshd-project/meshd/dht/gossip"
)

func TestZoneRTTs(t *testing.T) {
	at := func(zone string, seconds, err float32) Member {
		return Member{Member: gossip.Member{Zone: zone, Coord: &gossip.Coordinate{Vec: [gossip.Dimensions]float32{seconds}, Error: err}}}
	}
	liar := at("a", 5, 0)
	liar.Distrust = true
	got := zoneRTTs([]Member{
		at("a", 0, 0.1), at("a", 0.002, 0.1), liar, at("a", 7, 0.6),
		at("b", 0.030, 0.1), at("b", 0.032, 0.1),
		at("new", 1, 1.5),
		{Member: gossip.Member{Zone: "old"}},
	})
	near := func(got, want time.Duration) bool { return (got - want).Abs() <= 2*time.Millisecond }
	if !near(got["a"]["b"], 30*time.Millisecond) || got["a"]["b"] != got["b"]["a"] || !near(got["a"]["a"], 2*time.Millisecond) {
		t.Errorf("got %v", got)
	}
	if len(got) != 2 {
		t.Errorf("zones without usable coordinates: %v", got)
	}
}
