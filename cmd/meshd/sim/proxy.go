package sim

import (
	"context"

	"github.com/meshd-project/meshd/netsim/testbed"
)

// proxyCommand is the hidden command `meshd sim proxy`, which runs one proxy of the lab's chain.
// It exits when its stdin is closed.
type proxyCommand struct {
	Addr string `required:"" help:"Listen address."`
	Next string `required:"" help:"URL of the server behind this proxy."`
	Dir  string `required:"" help:"Directory for the proxy's cache."`
}

// Run serves until ctx ends or stdin is closed.
func (c *proxyCommand) Run(ctx context.Context) error {
	return testbed.Serve(ctx, c.Addr, testbed.NewProxy(c.Next, c.Dir))
}
