package exchange

import (
	"maps"
	"testing"
	"time"
)

func TestWaitIsBookedToItsCause(t *testing.T) {
	start := time.Now()
	at := func(seconds time.Duration) *time.Time { return new(start.Add(seconds * time.Second)) }
	origin, peers := Supplier{Source: fromOrigin}, Supplier{Source: fromPeers}
	alive, dead := Supplier{Source: fromZone, Peer: "alive"}, Supplier{Source: fromNoAnswer, Peer: "dead"}
	for _, row := range []struct {
		name        string
		supplier    Supplier
		originAsked *time.Time
		lost        *lostPeer
		want        map[Supplier]time.Duration // seconds
	}{
		{"slow registry", origin, at(-1), nil, map[Supplier]time.Duration{origin: 10}},
		{"peer lost while the registry is slow", origin, at(0), &lostPeer{"dead", *at(5)}, map[Supplier]time.Duration{origin: 10}},
		{"peer lost long ago", alive, nil, &lostPeer{"dead", *at(-5)}, map[Supplier]time.Duration{alive: 10}},
		{"registry asked late", origin, at(7), nil, map[Supplier]time.Duration{peers: 7, origin: 3}},
		{"dead peer, then the registry", origin, at(7), &lostPeer{"dead", *at(7)}, map[Supplier]time.Duration{dead: 7, origin: 3}},
		{"dead peer, then another", alive, nil, &lostPeer{"dead", *at(7)}, map[Supplier]time.Duration{dead: 7, alive: 3}},
	} {
		_, d := WithDelivery(t.Context())
		bookWait(d, pieceWait{since: start, took: 10 * time.Second}, row.supplier, row.originAsked, row.lost)
		if got, _ := d.Total(); !maps.EqualFunc(got, row.want, func(s Supply, want time.Duration) bool { return s.Waited == want*time.Second }) {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
	}
}
