package reads

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/ask"
	"github.com/meshd-project/meshd/internal/lrucache"
)

// maxVersions is how many versions of files a node remembers, for itself and as a witness.
const maxVersions = 8192

// ErrOtherContent means that a confirmed read has come with other bytes.
var ErrOtherContent = errors.New("the file differs from its confirmed content")

// Config is what a Table needs of its node.
type Config struct {
	// File keeps the results across restarts. "" means that they are not kept.
	File  string
	Host  host.Host
	Store *store.Store
	// Settled returns when the node has found the mesh, or has given up waiting for it.
	Settled func(context.Context) error
	// Members returns the connected members.
	Members func() []peer.ID
	// KnownToAll returns the nodes that all members of a large mesh know. This node may be among
	// them. In a small mesh it returns none.
	KnownToAll func() []peer.ID
}

// Table is what this node knows about the reads of files.
type Table struct {
	cfg  Config
	stop func() // stops answering peers

	blobs   *lru.Cache[digest.Digest, blob] // the reads that this node may be fetching, by name
	watches *lru.Cache[hashed, *watch]      // the versions of which it is the witness

	mu       sync.Mutex // guards the fields below, each record, and the state of each Download
	versions *lru.Cache[hashed, *record]
	saveSoon *time.Timer // nil unless File is out of date
	closed   bool

	saving  sync.Mutex     // held while File is written
	telling sync.WaitGroup // the calls of tellWitness
}

// blob says which read a blob has.
type blob struct {
	version digest.Digest
	read    ID
}

// record is what this node knows and does about one version.
type record struct {
	Key     hashed        `json:"key"`
	Results results       `json:"results"`
	Stored  result        `json:"stored"` // the read that was last completed here; zero: none
	Name    digest.Digest `json:"name"`   // of that read's blob

	downloads []*Download // that may still be running
	latest    progress
}

// New returns a table that answers peers until Close.
func New(cfg Config) *Table {
	t := &Table{
		cfg:      cfg,
		blobs:    lrucache.New[digest.Digest, blob](maxVersions),
		watches:  lrucache.New[hashed, *watch](maxVersions),
		versions: lrucache.New[hashed, *record](maxVersions),
	}
	t.load()
	t.stop = ask.Serve(cfg.Host, protocol, maxStreams, witnessTimeout, t.serve)
	return t
}

// Close stops answering peers, and saves the results.
func (t *Table) Close() {
	t.stop()
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.telling.Wait()
	t.save()
}

// record returns the record of a version, which may be new. The caller holds t.mu.
func (t *Table) record(key hashed) *record {
	r, ok := t.versions.Get(key)
	if !ok {
		r = &record{Key: key}
		t.versions.Add(key, r)
	}
	return r
}

// stored returns the read of a version that is complete on this disk, or zero. A blob counts while
// the store still commits it. The caller holds t.mu.
func (t *Table) stored(r *record) result {
	info, err := t.cfg.Store.Stat(r.Name)
	if err != nil || info.Have < info.Size {
		return result{}
	}
	return r.Stored
}

// Expect returns the name of a read that this node is about to fetch, so that Seal notes its
// result.
func (t *Table) Expect(version digest.Digest, read ID) digest.Digest {
	name := Name(version, read)
	t.blobs.Add(name, blob{version, read})
	return name
}

// Seal notes the result of a read of which all pieces are here, and deletes the read that this
// node had before. It is called before any client gets the last byte.
func (t *Table) Seal(name digest.Digest, root store.Hash) error {
	b, ok := t.blobs.Get(name)
	if !ok {
		return nil
	}
	got := resultOf(b.version, b.read, root)
	t.mu.Lock()
	r := t.record(keyOf(b.version))
	want, wasConfirmed := r.Results.confirmed(b.read)
	if wasConfirmed && want != got.Content {
		t.mu.Unlock()
		return ErrOtherContent
	}
	if len(r.Results) > 0 && !slices.ContainsFunc(r.Results, func(o result) bool { return o.Content == got.Content }) {
		log.Warnw("server has sent two contents for one version of a file", "blob", name)
	}
	earlier := r.Name
	t.noteStored(r, name, got)
	if !wasConfirmed && r.Results.confirms(got) && !t.closed {
		q := question{Agreed: r.Key, Results: r.Results}
		t.telling.Go(func() { t.tellWitness(q) })
	}
	t.mu.Unlock()
	if earlier != "" && earlier != name {
		_ = t.cfg.Store.Delete(earlier) // if it is in use, it is evicted in its turn
	}
	return nil
}

// noteStored notes that this node has all of a read. The caller holds t.mu.
func (t *Table) noteStored(r *record, name digest.Digest, got result) {
	r.Name = name
	r.Stored = got
	r.Results = r.Results.with(got)
	t.noteChange()
}

// learn notes results that another node has sent. The caller holds t.mu.
func (t *Table) learn(r *record, more results) {
	if known := r.Results.with(more...); !slices.Equal(known, r.Results) {
		r.Results = known
		t.noteChange()
	}
}

// findUnnumbered counts a blob that has the name of its version as one read.
func (t *Table) findUnnumbered(version digest.Digest) {
	b, err := t.cfg.Store.Get(version)
	if err != nil {
		return
	}
	defer b.Close()
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.record(keyOf(version)); r.Name == "" {
		t.noteStored(r, version, resultOf(version, unnumbered, b.Root()))
	}
}

// report is what a node tells a witness about a version.
type report struct {
	Results results `json:"results,omitempty"`
	Stored  result  `json:"stored,omitzero"`
	Running []ID    `json:"running,omitempty"` // the reads of its downloads
	Asking  []ID    `json:"asking,omitempty"`  // the tickets of downloads that have no read yet
}

// maxReported limits the downloads in a report.
const maxReported = 64

// report notes the results in a witness's question, and returns this node's report about the version.
func (t *Table) report(q question) report {
	t.mu.Lock()
	defer t.mu.Unlock()
	r, ok := t.versions.Peek(q.Report)
	if !ok {
		return report{}
	}
	t.learn(r, q.Results)
	r.dropEndedDownloads()
	out := report{Results: r.Results, Stored: t.stored(r)}
	for _, d := range r.downloads[max(len(r.downloads)-maxReported, 0):] {
		if d.Read == 0 {
			out.Asking = append(out.Asking, d.ticket)
		} else {
			out.Running = append(out.Running, d.Read)
		}
	}
	return out
}

func (r *record) dropEndedDownloads() {
	r.downloads = slices.DeleteFunc(r.downloads, (*Download).hasEnded)
}
