package history

import (
	"slices"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
)

func TestSteps(t *testing.T) {
	var h History
	start := time.Unix(1_000_000*60, 0)
	if got := h.Steps(start); len(got) != 0 {
		t.Errorf("without a sample: %+v", got)
	}
	traffic := func(zone, origin int64) exchange.Status {
		return exchange.Status{BytesIn: exchange.Sources{Disk: 1, Zone: zone, Origin: origin}, ClientBytes: zone + origin}
	}
	h.add(traffic(10, 5), start.Add(time.Second))
	h.add(traffic(30, 5), start.Add(2*time.Second))
	h.add(traffic(30, 5), start.Add(time.Minute))
	h.add(traffic(30, 45), start.Add(2*time.Minute))
	want := []Step{
		{Start: start.UTC(), BytesIn: exchange.Sources{Disk: 1, Zone: 30, Origin: 5}, ClientBytes: 35},
		{Start: start.Add(2 * time.Minute).UTC(), BytesIn: exchange.Sources{Origin: 40}, ClientBytes: 40},
	}
	if got := h.Steps(start.Add(2 * time.Minute)); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := h.Steps(start.Add(61 * time.Minute)); !slices.Equal(got, want[1:]) {
		t.Errorf("after an hour: %+v, want %+v", got, want[1:])
	}
	h.add(traffic(31, 45), start.Add(62*time.Minute))
	want = []Step{{Start: start.Add(62 * time.Minute).UTC(), BytesIn: exchange.Sources{Zone: 1}, ClientBytes: 1}}
	if got := h.Steps(start.Add(62 * time.Minute)); !slices.Equal(got, want) {
		t.Errorf("in the place of an old step: %+v, want %+v", got, want)
	}
}

func TestRate(t *testing.T) {
	var h History
	start := time.Unix(1000, 0)
	pull := func(bytes int64) exchange.Pull {
		return exchange.Pull{Name: digest.FromString("a"), Started: start, BytesIn: exchange.Sources{Zone: bytes / 2, Origin: bytes - bytes/2}}
	}
	if got := h.Rate(pull(3000), start.Add(3*time.Second)); got != 1000 {
		t.Errorf("before the first sample: %d", got)
	}
	for i, bytes := range []int64{0, 100, 200, 10_200} {
		h.add(exchange.Status{Pulls: []exchange.Pull{pull(bytes)}}, start.Add(time.Duration(i)*time.Second))
	}
	if got := h.Rate(pull(20_100), start.Add(5*time.Second)); got != 5000 {
		t.Errorf("rate since the oldest sample: %d, want 5000", got)
	}
	h.add(exchange.Status{}, start.Add(6*time.Second))
	if len(h.samples) != rateSamples {
		t.Errorf("%d samples are kept", len(h.samples))
	}
}

func TestOnlyAnUnbrokenTransferIsSteady(t *testing.T) {
	var h History
	start := time.Unix(1_000_000*60, 0)
	for i, blob := range []digest.Digest{"a", "b", "b", "b", "c"} {
		now := exchange.Status{BytesIn: exchange.Sources{Origin: int64(100 * (i + 1))}, Pulls: []exchange.Pull{{Name: blob}}}
		h.add(now, start.Add(time.Duration(i)*interval))
	}
	if got, want := h.Steps(start)[0].Steady, (Steady{Time: 2 * interval, Origin: 200}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
