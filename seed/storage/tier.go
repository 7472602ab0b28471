package storage

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/lrucache"
)

var log = logging.Logger("meshd/storage")

// maxKnown is how many blobs of the bucket a Tier remembers.
const maxKnown = 4096

// requestTimeout is how long a request without a body may take.
const requestTimeout = 10 * time.Second

// readTimeout returns how long a transfer of n bytes may take: requestTimeout, and a second for
// each MiB.
func readTimeout(n int64) time.Duration {
	return requestTimeout + time.Duration(n>>20)*time.Second
}

// ErrClaimed means that another seed is writing the blob. It wraps store.ErrInUse.
var ErrClaimed = fmt.Errorf("%w: another seed is writing it", store.ErrInUse)

var errSlow = errors.New("bucket slower than 1 MiB/s")

// Tier connects the local store of a seed with a bucket: it writes the store's blobs to the
// bucket, and reads blobs that the store lacks from there.
type Tier struct {
	// WritePrivate lets private blobs into the bucket. Set it before the first call of a method.
	WritePrivate bool
	// MayUseBare reports whether the blob with a name may be read from an object that an earlier
	// release has named by its digest alone. Set it like WritePrivate. With nil, none may.
	MayUseBare func(name digest.Digest) bool

	bucket store.Backend
	local  *store.Store
	read   health
	write  health

	mu        sync.Mutex
	written   map[blobCopy]bool      // blobs of the local store that are in the bucket
	postponed map[blobCopy]time.Time // blobs that another seed is writing, and when to retry
	known     *lru.Cache[blobCopy, known]
	sums      Sums
}

// known is what a Tier remembers about a blob in the bucket since it last looked there.
type known struct {
	object  store.Object // nil if the blob is missing or corrupt
	corrupt bool         // the blob has to be written again
	served  int64        // bytes read since the blob was last complete in the local store
	expires time.Time
}

// Sums are counters since the start.
type Sums struct {
	BlobsOut int64 `json:"blobs_out"` // written to the bucket
	BytesOut int64 `json:"bytes_out"` // written
	BytesIn  int64 `json:"bytes_in"`  // read; they also count as origin in the node's bytes_in
	Instead  int64 `json:"instead"`   // fetches that went to the registry because the bucket failed
}

// State is the state of a Tier. It is part of the answer of the admin API.
type State struct {
	Read    Health `json:"read"`
	Write   Health `json:"write"`
	Pending int    `json:"pending"` // blobs that wait to be written
	Sums
}

// New returns a tier between a bucket and the local store of a seed. Run has to be called to write
// to the bucket.
func New(bucket store.Backend, local *store.Store) *Tier {
	return &Tier{
		bucket: bucket, local: local, written: make(map[blobCopy]bool), postponed: make(map[blobCopy]time.Time),
		known: lrucache.New[blobCopy, known](maxKnown),
	}
}

// State returns the current state.
func (t *Tier) State() State {
	blobs := t.local.List()
	t.mu.Lock()
	defer t.mu.Unlock()
	out := State{Read: t.read.get(), Write: t.write.get(), Sums: t.sums}
	for _, b := range blobs {
		if t.storable(b) && !t.written[copyOf(b)] {
			out.Pending++
		}
	}
	return out
}

// Check asks the bucket for a blob that does not exist, unless it is paused after a failure, and returns
// the state afterwards.
func (t *Tier) Check(ctx context.Context) State {
	if t.read.paused() <= 0 {
		_, err := t.bucket.Open(ctx, digest.FromString("meshd doctor"))
		if errors.Is(err, store.ErrNotFound) {
			t.read.succeeded()
		} else if err != nil && ctx.Err() == nil {
			t.read.failed("read", err)
		}
	}
	return t.State()
}

// storable reports whether a blob of the local store is to be written to the bucket: it is
// complete, has a registry and a digest, and is private only if WritePrivate allows that.
func (t *Tier) storable(b store.Info) bool {
	_, scoped := store.Content(b.Digest)
	return b.Complete && scoped && (b.Public || t.WritePrivate)
}
