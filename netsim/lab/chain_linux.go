package lab

import "context"

// startChain starts a plain caching HTTP proxy on each host, the baseline of the lab. Each proxy asks
// the one before it, and the first asks the registry. It shows what the links can carry: bytes pass
// through a proxy while they arrive, and nobody encrypts, checks or decides anything. Seeds that are not
// hosts have no proxy, because the chain needs no host without a client.
func (h *hosts) startChain(ctx context.Context) error {
	next := registryURL()
	for i, n := range h.all {
		if !n.script.Host {
			continue
		}
		if err := h.startProxy(ctx, i, next); err != nil {
			return err
		}
		next = "http://" + n.Data
	}
	return nil
}
