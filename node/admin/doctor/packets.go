package doctor

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// checkPackets looks for members that small packets reach and large ones do not. Connections to them
// hang without an error.
func (n *Node) checkPackets(ctx context.Context) []Check {
	if n.Config.P2P.MeshKey == "" {
		return nil
	}
	addrs := n.Bootstrap.Addrs(ctx, maxAddresses/2)
	for _, m := range n.Topology.Members() {
		if len(m.Addrs) > 0 && len(addrs) < maxAddresses {
			addrs = append(addrs, m.Addrs[0])
		}
	}
	return packetCheck(n.hostsLosingPackets(ctx, addrs))
}

// hostsLosingPackets returns those of the addresses that large packets do not reach.
func (n *Node) hostsLosingPackets(ctx context.Context, addrs []multiaddr.Multiaddr) (out []string) {
	var wg sync.WaitGroup
	var mu sync.Mutex
	tried := make(map[string]bool)
	for _, a := range addrs {
		_, addr, err := manet.DialArgs(a)
		if err != nil || tried[addr] {
			continue
		}
		tried[addr] = true
		wg.Go(func() {
			if n.LosesLargePackets(ctx, addr) {
				mu.Lock()
				defer mu.Unlock()
				out = append(out, addr)
			}
		})
	}
	wg.Wait()
	return out
}

func packetCheck(lost []string) []Check {
	if len(lost) == 0 {
		return nil
	}
	return one(Fail, "packet size", fmt.Sprintf("large packets do not reach %s, small ones do", strings.Join(lost, ", ")),
		"on all hosts: sysctl -w net.ipv4.tcp_mtu_probing=2; or set the MTU of their network cards to what the network between them carries (ip link set dev eth0 mtu 1400)")
}
