package netsim

import (
	"testing"

	"github.com/meshd-project/meshd/netsim/spec"
)

// Hosts that the arbiters turn away must not get a second lease from the next in rank.
func TestFullHostsCostNoSecondCopy(t *testing.T) {
	const limit = 20
	runs, err := Find("busiest-host")
	if err != nil {
		t.Fatal(err)
	}
	s := runs[0]
	s.Zones[0].Hosts = 150
	s.Host.Connections = limit
	r, err := Run(t.Context(), s, Options{Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	if r.Failed > 0 || r.OriginCopies != 1 {
		t.Errorf("%d hosts failed, %v copies", r.Failed, r.OriginCopies)
	}
	if r.MostPartners < limit || r.MostPartners > 2*limit {
		t.Errorf("the busiest host has %d partners, with a limit of %d on those that come to it", r.MostPartners, limit)
	}
}

// Hosts behind NAT need neighbours that they can dial, and the scouts of a zone are too few for that.
func TestLargeZoneBehindNATReadsOneCopy(t *testing.T) {
	s, err := spec.Parse("nat.yaml", []byte(`name: nat
zones: [{name: a, hosts: 80, unreachable: 65%}]
host: {up: 25MB/s, down: 25MB/s}
layers: [{size: 16MB}]`))
	if err != nil {
		t.Fatal(err)
	}
	r, err := Run(t.Context(), s, Options{Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	if r.Failed > 0 || r.OriginCopies != 1 {
		t.Errorf("%d hosts failed, %v copies", r.Failed, r.OriginCopies)
	}
}
