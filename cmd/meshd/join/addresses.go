package join

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/meshd-project/meshd/node/mesh/bootstrap"
)

const dialTimeout = 3 * time.Second

// bootstrap returns the setting for this host: the values that it keeps, the inviting node, and the
// nodes that the inviting node trusts.
func (inv invitation) bootstrap(ctx context.Context, kept []string) []string {
	list := slices.Clone(kept)
	listed := map[string]bool{}
	for _, value := range kept {
		listed[bootstrap.Canonical(value)] = true
	}
	for _, addr := range slices.Concat(usableAddrs(ctx, inv.Addrs), inv.Trusted) {
		if canonical := bootstrap.Canonical(addr); !listed[canonical] {
			listed[canonical] = true
			list = append(list, addr)
		}
	}
	return list
}

// usableAddrs returns the first of the inviting host's addresses that accepts a connection, or all of
// them if none does. The other addresses may be in networks that this host cannot reach, and doctor
// would keep warning about them.
func usableAddrs(ctx context.Context, addrs []string) []string {
	if len(addrs) == 1 {
		return addrs
	}
	works := make([]bool, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		wg.Go(func() { works[i] = !isOnThisHost(addr) && accepts(ctx, addr) })
	}
	wg.Wait()
	if i := slices.Index(works, true); i >= 0 {
		return addrs[i : i+1]
	}
	return addrs
}

func accepts(ctx context.Context, addr string) bool {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", addr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// isOnThisHost reports whether this host has the IP address of addr too. All machines of
// VirtualBox have 10.0.2.15, for example.
func isOnThisHost(addr string) bool {
	theirs, _ := netip.ParseAddrPort(addr)
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == theirs.Addr()
	})
}
