package backend

import (
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/mirror/content"
)

// Mesh implements names.Disk and names.Content. All fields must be set.
type Mesh struct {
	content.Exchange
	Store     *store.Store
	Origin    *Origin             // of Exchange
	Connected func() int          // how many members are connected
	Seeds     func() int          // how many other seeds can be used
	Offer     func(exchange.Used) // lets the seeds copy a blob
	Provide   func(digest.Digest) // tells the DHT that a blob is here

	lastRead lastRead
}
