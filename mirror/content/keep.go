package content

import (
	"errors"
	"io"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fetch"
)

// keep gives the store a copy of all bytes that the output takes from now on, which has to be at byte
// 0. That is not done if the mesh may not have the content, or has had no room for it.
func (c *Content) keep(out *output) {
	c.dropCopy()
	if !c.read.From.Has(fetch.Peers) || errors.Is(c.meshErr, store.ErrNoSpace) {
		return
	}
	q := c.read.Request
	q.Size = c.size
	c.keeper = c.mesh.NewKeeper(q)
	if c.keeper != nil {
		out.to = io.MultiWriter(c.keeper, out.to)
	}
}

// commitCopy stores the copy, if there is one. All its bytes have come, and have passed their checks.
func (c *Content) commitCopy() {
	if c.keeper == nil || c.step.via != viaOrigin {
		return
	}
	origin, ok := c.source.(*passedOn)
	tookCredentials := c.read.IsPrivate() || ok && origin.body.Private
	c.keeper.Keep(!tookCredentials)
}

func (c *Content) dropCopy() {
	if c.keeper != nil {
		c.keeper.Close()
		c.keeper = nil
	}
}
