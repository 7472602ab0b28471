package preheat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/semaphore"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/seed/internal/crashes"
)

var log = logging.Logger("meshd/preheat")

// Limits for one node. Each registry and each image has a share, so that one that hangs leaves
// room for the others.
const (
	maxQueued = 1024 // own jobs that wait, for each registry
	maxKept   = 1000 // own jobs remembered after their end
	maxActive = 256  // nodes working for one job at once

	// Own jobs that run at once.
	maxAllRunning   = 16
	maxRunning      = 4 // for each registry
	maxImageRunning = 2

	// Streams of other nodes whose request is being read, or that ask for a job.
	maxInbound     = 64
	maxPeerInbound = 32

	// Orders of other nodes that are carried out at once.
	maxAllOrders   = 128
	maxOrders      = 64 // for each registry
	maxImageOrders = 32

	// Blobs that are fetched at once, for jobs, orders and kept images together.
	maxAllFetches   = 64
	maxFetches      = 16 // for each registry
	maxImageFetches = 4

	// The same for blobs of up to smallBlob bytes. Their time is mostly the wait for a response.
	smallBlob            = 1 << 20
	maxAllSmallFetches   = 128
	maxSmallFetches      = 32 // for each registry
	maxImageSmallFetches = 8
)

// Config configures a Manager. Its functions must be safe for concurrent use.
type Config struct {
	Dir  string // stores the jobs; created if missing
	Self Member
	// Members returns the other known nodes, the nearest first.
	Members func() []Member
	// Trusted returns those of members that this node trusts with private images.
	Trusted func(ctx context.Context, members []Member) []peer.ID
	// Census is like Members, but also finds the nodes that this node does not know. It names the zones
	// that may have further ones. If it is nil, Members has all nodes.
	Census func(context.Context) (members []Member, incompleteZones []string)
	// Settled is closed when the node has joined the mesh, or has stopped waiting for that.
	// Only then do jobs start. If it is nil, they start at once.
	Settled <-chan struct{}
	// Runtime pulls images on this host. It is nil unless the operator has allowed that.
	Runtime Runtime
	// Turn waits until this node may fetch a kept image, or ctx ends. If it is nil, nobody waits.
	Turn func(ctx context.Context, image string) (end func())
	// Confirm returns nil if this node can keep an image without the help of the job's owner. wish
	// is Request.Wish of that job. If Confirm is nil, this node confirms nothing.
	Confirm func(ctx context.Context, owner peer.ID, image string, wish int64) error
	// Fetched is called when this node has fetched an image, so that it can find the image by its tag
	// later. Tag and digest may be another node's claim. It may be nil.
	Fetched func(ctx context.Context, i Image, attestations []digest.Digest, private bool, authorization string)
}

// Manager runs this node's jobs, and this node's part of other nodes' jobs. It is safe for
// concurrent use.
type Manager struct {
	cfg     Config
	tag     uint32
	host    host.Host // nil if the node is not part of a mesh
	origin  Origin
	blobs   Blobs
	files   jobDir
	crashes *crashes.Counter // by job ID

	running *share.Slots   // own jobs, by registry and image
	inbound *share.Slots   // streams of other nodes, by peer
	orders  *share.Slots   // orders of other nodes, by registry and image
	fetches *share.Slots   // blobs, by registry and image
	small   *share.Slots   // small blobs, likewise
	queries *share.Slots   // questions about jobs of other nodes, by owner
	peers   peerLimit      // nodes that work for own jobs
	woken   chan struct{}  // capacity 1: a queued job may be able to start
	serving sync.WaitGroup // requests of other nodes

	progressed *lru.Cache[string, time.Time] // by peer ID: when a node last reported progress of a job
	farOwners  *lru.Cache[uint32, Member]    // by tag: owners of jobs that only a census has found
	searches   *semaphore.Weighted           // for such owners

	mu     sync.Mutex // guards the fields below and all jobs
	closed bool
	jobs   map[ID]*job
	byAge  []*job               // the oldest first
	count  uint32               // number in the last ID: its lower 20 bits
	owners map[uint32]time.Time // tags of members, and when they were last seen
}

// New reads the jobs of an earlier run. Run continues those that have not ended. h may be nil. The
// caller must not close h before Run has returned.
func New(cfg Config, h host.Host, o Origin, b Blobs) (*Manager, error) {
	if cfg.Census == nil {
		cfg.Census = func(context.Context) ([]Member, []string) { return cfg.Members(), nil }
	}
	m := &Manager{
		cfg: cfg, tag: tagOf(cfg.Self.ID), host: h, origin: o, blobs: b,
		running:    share.New(maxAllRunning, maxRunning, maxImageRunning),
		inbound:    share.New(maxInbound, maxPeerInbound),
		orders:     share.New(maxAllOrders, maxOrders, maxImageOrders),
		fetches:    share.New(maxAllFetches, maxFetches, maxImageFetches),
		small:      share.New(maxAllSmallFetches, maxSmallFetches, maxImageSmallFetches),
		queries:    share.New(maxQueries, maxPeerInbound),
		woken:      make(chan struct{}, 1),
		progressed: lrucache.New[string, time.Time](maxProgressed),
		farOwners:  lrucache.New[uint32, Member](maxQueries),
		searches:   semaphore.NewWeighted(maxSearches),
		jobs:       make(map[ID]*job),
		owners:     make(map[uint32]time.Time),
		files:      jobDir{cfg.Dir},
		crashes:    crashes.Open(filepath.Join(cfg.Dir, crashFile)),
	}
	jobs, err := m.files.read(m.tag)
	if err != nil {
		return nil, fmt.Errorf("preheat: read the jobs of an earlier run: %w", err)
	}
	slices.SortFunc(jobs, func(a, b *job) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID)) })
	for _, j := range jobs {
		m.jobs[j.ID], m.byAge = j, append(m.byAge, j)
		m.count = j.ID.count() // continue after the newest
	}
	m.dropOldJobs()
	return m, nil
}

// Run runs jobs and serves other nodes until ctx ends. Unfinished jobs are continued by the next
// Manager with the same directory. Run may be called once.
func (m *Manager) Run(ctx context.Context) error {
	stop := m.listen(ctx)
	var running sync.WaitGroup
	running.Go(func() { m.runJobs(ctx) })
	m.watchOwners(ctx)
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	stop()
	running.Wait()
	m.serving.Wait()
	return nil
}

// Create queues a job, stores it on disk and returns it. If an equal job is queued or running,
// Create returns that job instead. For an image that is unpacked or kept, it does so only if the
// equal job is still queued. Errors wrap ErrInvalid, ErrUnlisted, ErrBusy or ErrClosed.
func (m *Manager) Create(r Request) (Job, error) {
	r, err := m.validate(r)
	if err != nil {
		return Job{}, err
	}
	j, err := m.add(r)
	if err != nil {
		return Job{}, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return j.view(), nil
}

// validate sets the defaults of a request and checks it.
func (m *Manager) validate(r Request) (Request, error) {
	r, err := r.withDefaults()
	if name := r.Image.Registry; err == nil && !m.origin.Listed(r.Image.Ref) {
		err = fmt.Errorf("%w: %s", ErrUnlisted, howToAllow(name, "on this host"))
	}
	return r, err
}

// add creates the job for a request, or returns an equal job that serves the request as well.
func (m *Manager) add(r Request) (*job, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	unfinished := 0 // jobs for the same registry
	for _, j := range m.byAge {
		if j.State.Ended() || j.request.Image.Registry != r.Image.Registry {
			continue
		}
		// A job that runs may have read the tag before it moved.
		if !j.cancelRequested && j.request.equal(r) && (j.State == Queued || !r.promisesReady()) {
			return j, nil
		}
		unfinished++
	}
	switch {
	case m.closed:
		return nil, ErrClosed
	case unfinished >= maxQueued+maxRunning:
		return nil, fmt.Errorf("%w: %d jobs are waiting", ErrBusy, maxQueued)
	}
	j := newJob(m.nextID(), r, time.Now().UTC())
	if err := m.files.write(j.record(j.view())); err != nil {
		return nil, fmt.Errorf("preheat: store the job: %w", err)
	}
	m.jobs[j.ID], m.byAge = j, append(m.byAge, j)
	m.wake()
	m.dropOldJobs()
	return j, nil
}

// nextID returns an unused ID. The caller holds m.mu.
func (m *Manager) nextID() ID {
	for {
		if m.count++; m.count > maxCount {
			m.count = 1
		}
		if id := newID(m.tag, m.count); m.jobs[id] == nil {
			return id
		}
	}
}

// dropOldJobs deletes the oldest ended jobs if there are more than maxKept. The caller holds m.mu,
// or is New.
func (m *Manager) dropOldJobs() {
	excess := -maxKept
	for _, j := range m.byAge {
		if j.State.Ended() {
			excess++
		}
	}
	m.byAge = slices.DeleteFunc(m.byAge, func(j *job) bool {
		if excess <= 0 || !j.State.Ended() {
			return false
		}
		excess--
		delete(m.jobs, j.ID)
		if err := m.files.remove(j.ID); err != nil {
			log.Warnw("file of a preheat job not deleted", "job", j.ID, "err", err)
		}
		return true
	})
}

// List returns summaries of this node's jobs, the newest first.
func (m *Manager) List() []Job {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make([]Job, 0, len(m.byAge))
	for _, j := range slices.Backward(m.byAge) {
		out = append(out, j.summary())
	}
	return out
}

// Holding is an image that a job of this node has fetched to this node.
type Holding struct {
	Image   string
	Ref     oci.Ref
	Digest  digest.Digest
	Layers  []Layer
	Private bool
}

// Holdings returns the images that this node's own jobs have fetched to this node, the newest
// first.
func (m *Manager) Holdings() []Holding {
	m.mu.Lock()
	defer m.mu.Unlock()
	var out []Holding
	for _, j := range slices.Backward(m.byAge) {
		fetched := slices.ContainsFunc(j.Nodes, func(n Node) bool { return n.PeerID == m.cfg.Self.ID.String() && n.State == Succeeded })
		if fetched {
			out = append(out, Holding{j.Image, j.request.Image.Ref, j.Digest, j.Layers, j.Private})
		}
	}
	return out
}

// Get returns a job, also one of another node. It fails with ErrNotFound if there is none, and
// with ErrAway if the owner was a member a short time ago and does not answer now.
func (m *Manager) Get(ctx context.Context, id ID) (Job, error) {
	return m.query(ctx, jobQuery{ID: id})
}

// Cancel cancels a job, also one of another node, and returns it. A job that has ended does not
// change. Nodes keep the blobs that they have fetched. Cancel fails with the same errors as Get.
func (m *Manager) Cancel(ctx context.Context, id ID) (Job, error) {
	return m.query(ctx, jobQuery{ID: id, Cancel: true})
}

// query returns a job, also one of another node, after cancelling it if q says so.
func (m *Manager) query(ctx context.Context, q jobQuery) (Job, error) {
	job, err := m.queryHere(q)
	if errors.Is(err, ErrNotFound) {
		return m.askOwner(ctx, q)
	}
	return job, err
}

// queryHere does what query does, for a job of this node.
func (m *Manager) queryHere(q jobQuery) (Job, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	j := m.jobs[q.ID]
	if j == nil {
		return Job{}, fmt.Errorf("%w: %s", ErrNotFound, q.ID)
	}
	if q.Cancel && !j.State.Ended() {
		m.cancelJob(j)
	}
	return j.view(), nil
}

// cancelJob cancels a job that has not ended. The caller holds m.mu.
func (m *Manager) cancelJob(j *job) {
	j.cancelRequested = true
	if j.cancel != nil {
		j.cancel() // runJob ends it
		return
	}
	m.endJob(j, Cancelled, "cancelled before it started")
}

// endJob sets the final state of a job and stores it. The caller holds m.mu.
func (m *Manager) endJob(j *job, s State, reason string) {
	j.State, j.Reason, j.Updated, j.cancel = s, reason, time.Now().UTC(), nil
	j.request.Authorization = ""
	if err := m.files.write(j.record(j.view().bounded())); err != nil {
		log.Warnw("end of a preheat job not stored: it will run again after a restart", "job", j.ID, "err", err)
	}
	m.crashes.Forget(j.ID.String())
	m.dropOldJobs()
}
