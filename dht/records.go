package dht

import (
	"context"
	"path"
	"strings"
	"sync"

	ds "github.com/ipfs/go-datastore"
	dsq "github.com/ipfs/go-datastore/query"
)

const (
	maxRecords = 1 << 20
	// One provider may have at most 1/providerShare of all records, so that a node that floods this
	// one leaves room for others.
	providerShare = 16
)

// recordStore keeps in memory the records that old nodes send one by one. The keys of kad-dht are
// /providers/BLOB/PROVIDER. The records of a blob are in a map of their own, because kad-dht asks
// for them with each search. In its default map that takes 58 ms at 200,000 records.
type recordStore struct {
	most int // records

	mu         sync.Mutex
	byBlob     map[string]map[string][]byte // by /providers/BLOB, and then by provider
	n          int
	byProvider map[string]int // number of records
}

var _ ds.Batching = (*recordStore)(nil)

func newRecordStore(most int) *recordStore {
	return &recordStore{most: most, byBlob: make(map[string]map[string][]byte), byProvider: make(map[string]int)}
}

// Len returns the number of records.
func (r *recordStore) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.n
}

// Put stores a record. It drops a new one if the store is full, or has too many of the same
// provider. That is no error, because kad-dht would keep the record and try again.
func (r *recordStore) Put(_ context.Context, k ds.Key, v []byte) error {
	blob, provider := path.Split(k.String())
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.byBlob[blob][provider]; !known {
		if r.n >= r.most || r.byProvider[provider] >= max(r.most/providerShare, 1) {
			log.Debugw("provider record dropped: there are too many", "count", r.n, "provider", provider)
			return nil
		}
		r.n++
		r.byProvider[provider]++
	}
	if r.byBlob[blob] == nil {
		r.byBlob[blob] = make(map[string][]byte)
	}
	r.byBlob[blob][provider] = v
	return nil
}

// Delete removes a record. It is no error if there is none.
func (r *recordStore) Delete(_ context.Context, k ds.Key) error {
	blob, provider := path.Split(k.String())
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.byBlob[blob][provider]; !known {
		return nil
	}
	r.n--
	if delete(r.byBlob[blob], provider); len(r.byBlob[blob]) == 0 {
		delete(r.byBlob, blob)
	}
	if r.byProvider[provider]--; r.byProvider[provider] == 0 {
		delete(r.byProvider, provider)
	}
	return nil
}

// Query returns the records of a blob, or all if the prefix is /providers.
func (r *recordStore) Query(_ context.Context, q dsq.Query) (dsq.Results, error) {
	prefix := strings.TrimSuffix(q.Prefix, "/") + "/"
	r.mu.Lock()
	defer r.mu.Unlock()
	blobs := map[string]map[string][]byte{prefix: r.byBlob[prefix]}
	if strings.Count(prefix, "/") == 2 {
		blobs = r.byBlob
	}
	var found []dsq.Entry
	for blob, records := range blobs {
		for provider, v := range records {
			found = append(found, dsq.Entry{Key: blob + provider, Value: v, Size: len(v)})
		}
	}
	return dsq.NaiveQueryApply(q, dsq.ResultsWithEntries(q, found)), nil
}

// Get returns a record, or ds.ErrNotFound.
func (r *recordStore) Get(_ context.Context, k ds.Key) ([]byte, error) {
	blob, provider := path.Split(k.String())
	r.mu.Lock()
	defer r.mu.Unlock()
	if v, known := r.byBlob[blob][provider]; known {
		return v, nil
	}
	return nil, ds.ErrNotFound
}

// Has reports whether there is a record.
func (r *recordStore) Has(ctx context.Context, k ds.Key) (bool, error) {
	return ds.GetBackedHas(ctx, r, k)
}

// GetSize returns the length of a record.
func (r *recordStore) GetSize(ctx context.Context, k ds.Key) (int, error) {
	return ds.GetBackedSize(ctx, r, k)
}

// Batch returns a batch of changes.
func (r *recordStore) Batch(context.Context) (ds.Batch, error) { return ds.NewBasicBatch(r), nil }

// Sync does nothing: there is no disk.
func (r *recordStore) Sync(context.Context, ds.Key) error { return nil }

// Close does nothing: another kad-dht goes on with the records.
func (r *recordStore) Close() error { return nil }
