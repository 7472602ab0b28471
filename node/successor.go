package node

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/mirroraddr"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/hub"
	"github.com/meshd-project/meshd/mirror/proxy"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/systemd"
)

// When systemd restarts the service, the node leaves its clients to the next process.

const (
	// lastRequestsTime is how long requests may go on while new connections wait for the next
	// process. Clients of the hub give up after 10 s in the queue.
	lastRequestsTime = 2 * time.Second
	clientsPoll      = 20 * time.Millisecond
)

// clientAddresses returns the addresses whose sockets systemd keeps open during a restart, by
// flag. The other sockets close, because peers and operators should notice at once that the node
// is down.
func clientAddresses(cfg *config.Config) map[string]string {
	return map[string]string{
		"mirror-addr": cfg.Mirror.Addr, privilegedFlag: mirroraddr.PrivilegedFor(cfg.Mirror.Addr), "models-addr": cfg.Mirror.ModelsAddr,
	}
}

// inherit takes over the sockets of the previous process. Call it only after the first reads from
// disk. If those reads hang, p.fdStore closes the sockets that were not taken, which turns the
// waiting clients away.
func (p *process) inherit() {
	p.requests = systemd.NewRequests(p.fdStore, howLongToKeep)
	for flag, l := range p.fdStore.TakeListeners(clientAddresses(&p.cfg)) {
		p.sockets[flag] = l
	}
}

// releaseListeners makes the ports for clients close with their servers.
func (p *process) releaseListeners() {
	for flag := range clientAddresses(&p.cfg) {
		p.fdStore.ReleaseListener(flag)
	}
}

// howLongToKeep returns how long systemd has to keep the connection of a request, so that the
// client survives the end of this process.
func howLongToKeep(r *http.Request) systemd.Keep {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	part := r.Header.Get("Range")
	switch {
	case !reads, proxy.Match(r):
		return systemd.Never
	case part != "" && !strings.HasSuffix(part, "-"):
		return systemd.Never // lazy readers send many small requests, and repeat them
	case hub.ResumesOnlyAfterTimeout(r):
		return systemd.UntilEnd
	case hub.Match(r), strings.HasPrefix(r.URL.Path, "/v2/"):
		return systemd.UntilResponse
	}
	return systemd.Never
}

// leaveToSuccessor stops serving clients, and leaves them to the next process. Resuming a download
// costs time, and not every client can do it. So the node first goes on serving until there is a
// moment without requests, or until ctx ends.
func (b *base) leaveToSuccessor(ctx context.Context) error {
	b.front.mirror.DrainForRestart()
	b.front.mirror.Finish(ctx)
	b.front.proxy.EndIdleTunnels()
	b.servers.awaitIdle(ctx, 0)

	b.listeners.stopAcceptingClients()
	b.requests.RedirectNew()
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastRequestsTime)
	b.servers.awaitIdle(last, downloadGap)
	cancel()

	b.requests.Abandon()
	return b.servers.drain(last)
}

// awaitIdle waits until no client has been served for the given time, or until ctx ends.
func (s *servers) awaitIdle(ctx context.Context, idle time.Duration) {
	busy := time.Now()
	for sleep.For(ctx, clientsPoll) {
		if !s.mirrorConns.AllIdle() || !s.modelsConns.AllIdle() {
			busy = time.Now()
		} else if time.Since(busy) >= idle {
			return
		}
	}
}
