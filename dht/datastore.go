package dht

import (
	"context"
	"encoding/base32"
	"encoding/binary"
	"strings"
	"time"

	"github.com/hashicorp/golang-lru/simplelru"
	dsq "github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p-kad-dht/records"
	"github.com/libp2p/go-libp2p/core/peer"
)

// kadEncoding is how kad-dht writes keys and peer ids in the names of its datastore.
var kadEncoding = base32.StdEncoding.WithPadding(base32.NoPadding)

// datastore is where kad-dht stores single records, and looks for the providers of a key. It finds
// the leased records there too.
type datastore struct {
	*recordStore
	leases    *leases
	connected func(peer.ID) bool
}

// Query returns what recordStore.Query returns. If the query is for the records of one key, it adds
// the leased records of that key, dated now.
func (s datastore) Query(ctx context.Context, q dsq.Query) (dsq.Results, error) {
	single, err := s.recordStore.Query(ctx, q)
	key, _ := kadEncoding.DecodeString(strings.TrimPrefix(q.Prefix, records.ProvidersKeyPrefix))
	if err != nil || len(key) == 0 {
		return single, err
	}
	found, err := single.Rest()
	now := binary.AppendVarint(nil, time.Now().UnixNano())
	for _, id := range s.leases.providers(key, s.connected) {
		found = append(found, dsq.Entry{Key: q.Prefix + "/" + kadEncoding.EncodeToString([]byte(id)), Value: now, Size: len(now)})
	}
	return dsq.ResultsWithEntries(q, found), err
}

// noCache keeps kad-dht from remembering providers, because it does not notice when leases change.
// kad-dht calls no other methods.
type noCache struct{ simplelru.LRUCache }

func (noCache) Add(_, _ any) bool   { return false }
func (noCache) Get(any) (any, bool) { return nil, false }
