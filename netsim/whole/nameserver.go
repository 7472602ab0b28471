package whole

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	meshName   = "mesh.test"
	lookupTime = time.Millisecond
)

// nameServer lists the running nodes under meshName, as the headless service of the Helm chart does.
type nameServer struct {
	listed sync.Map // its keys are netip.Addr
}

func (s *nameServer) add(ip netip.Addr)    { s.listed.Store(ip, nil) }
func (s *nameServer) remove(ip netip.Addr) { s.listed.Delete(ip) }

// LookupIPAddr returns the addresses of a name in a random order.
func (s *nameServer) LookupIPAddr(ctx context.Context, name string) ([]net.IPAddr, error) {
	if !sleep.For(ctx, lookupTime) {
		return nil, ctx.Err()
	}
	if name != meshName {
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	var all []net.IPAddr
	for ip := range s.listed.Range {
		all = append(all, net.IPAddr{IP: ip.(netip.Addr).AsSlice()})
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all, nil
}
