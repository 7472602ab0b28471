package netsim_test

import (
	"context"
	"fmt"
	"log"

	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/spec"
)

// A program can change any field of a scenario between runs, and use all figures of the results.
func Example() {
	s, err := spec.Parse("office.yaml", []byte(`
name: office
host: {up: 100Mbit/s, down: 1Gbit/s}
zones: [{name: office, hosts: 20}]
origin: {zone: "", egress: 100Mbit/s}
layers: [{size: 64MiB}]
`))
	if err != nil {
		log.Fatal(err)
	}
	for _, hosts := range []int{5, 20} {
		s.Zones[0].Hosts = hosts
		r, err := netsim.Run(context.Background(), s, netsim.Options{Seed: 1})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%d hosts: %d have the image, %.0f copy left the registry\n", hosts, r.Completed, r.OriginCopies)
	}
	// Output:
	// 5 hosts: 5 have the image, 1 copy left the registry
	// 20 hosts: 20 have the image, 1 copy left the registry
}
