package preheat

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/opencontainers/go-digest"
)

// State is the state of a job, of a node's part of it, or of a blob there.
type State string

// All but the first two are final.
const (
	Queued    State = "queued"
	Running   State = "running"
	Succeeded State = "succeeded"
	Failed    State = "failed"
	Cancelled State = "cancelled"
	Skipped   State = "skipped" // of a node only: the image is not meant for it
)

// Ended reports whether the state is final.
func (s State) Ended() bool { return s == Succeeded || s == Failed || s == Cancelled || s == Skipped }

// Request describes a new job.
type Request struct {
	Image     Image
	Files     Patterns // of a model; empty: all
	Platforms []string // OS/ARCH[/VARIANT], or just "all"; empty: this node's own platform
	Unpack    bool     // the runtime of each host pulls the image too
	Scope     Scope    // empty: ScopeSeeds, or ScopeAll with Unpack
	Timeout   time.Duration
	// Authorization is the header for the registry. It is kept in memory until the job ends. After
	// a restart, the job continues with the operator's own credentials.
	Authorization string
	// Kept says that the hosts of the scope keep the image (package keep). They then take turns to
	// fetch it, and the job is cancelled if the image is no longer kept.
	Kept bool
	// Wish is the version of the keep.Wish for the image, if a node should succeed only when it
	// can keep the image. Otherwise it is 0.
	Wish int64

	ownPlatform  bool // Platforms was empty
	attestations attestationPolicy
}

// Limits for Request.Timeout.
const (
	DefaultTimeout = time.Hour
	MaxTimeout     = 24 * time.Hour
)

// withDefaults sets the defaults and validates the request. Errors wrap ErrInvalid.
func (r Request) withDefaults() (Request, error) {
	if r.Scope == "" && r.Unpack {
		r.Scope = ScopeAll
	}
	if r.Scope == "" {
		r.Scope = ScopeSeeds
	}
	if len(r.Platforms) == 0 {
		r.Platforms, r.ownPlatform = []string{HostPlatform()}, true
	}
	if r.Timeout == 0 {
		r.Timeout = DefaultTimeout
	}
	if r.Timeout < 0 || r.Timeout > MaxTimeout {
		return r, fmt.Errorf("%w: time-out %v: want up to %v", ErrInvalid, r.Timeout, MaxTimeout)
	}
	if len(r.Authorization) > maxAuthorization {
		return r, fmt.Errorf("%w: authorization of %d bytes", ErrInvalid, len(r.Authorization))
	}
	if !r.Files.empty() && !r.Image.Model {
		return r, fmt.Errorf("%w: only files of models can be selected", ErrInvalid)
	}
	if r.Unpack && r.Image.Model {
		return r, fmt.Errorf("%w: runtimes unpack images, not models", ErrInvalid)
	}
	_, err := parsePlatforms(r.Platforms)
	return r, errors.Join(err, r.Scope.Validate(), r.Files.Validate())
}

// Validate checks a request. Errors wrap ErrInvalid.
func (r Request) Validate() error {
	_, err := r.withDefaults()
	return err
}

// maxAuthorization is the maximum length of Request.Authorization in bytes.
const maxAuthorization = 16 << 10

// promisesReady reports whether a successful job guarantees that hosts have the version of the
// image that was current when the job was requested. Each host then takes the image for its own
// platform.
func (r Request) promisesReady() bool { return r.Unpack || r.Kept }

// equal reports whether two requests ask for the same job, so that one job is enough. They may
// differ in the time-out.
func (r Request) equal(o Request) bool {
	return r.Image == o.Image && r.Scope == o.Scope && r.Authorization == o.Authorization && r.Unpack == o.Unpack && r.Kept == o.Kept &&
		r.Wish == o.Wish && r.Files.equal(o.Files) && slices.Equal(r.Platforms, o.Platforms)
}

// Job is the public view of a job, as in GET /v1/preheats/ID. Fields may be added, but never
// renamed.
type Job struct {
	ID     ID            `json:"id"`
	Image  string        `json:"image"`
	Digest digest.Digest `json:"digest,omitempty"` // of the manifest or index; empty until it is known
	Patterns
	Platforms []string  `json:"platforms"`
	Scope     Scope     `json:"scope"`
	Unpack    bool      `json:"unpack,omitempty"`
	Keep      bool      `json:"keep,omitempty"` // nodes fail unless they can keep the image
	State     State     `json:"state"`
	Reason    string    `json:"reason,omitempty"` // why it failed
	Private   bool      `json:"private"`          // reading the image needs credentials
	Created   time.Time `json:"created_at"`
	Updated   time.Time `json:"updated_at"` // last change of state or bytes
	Bytes     int64     `json:"bytes"`      // fetched so far, sum over all nodes
	Total     int64     `json:"total"`      // bytes to fetch, sum over all nodes, without blobs of unknown size
	Layers    []Layer   `json:"layers,omitempty"`
	LeftOut   []LeftOut `json:"left_out,omitempty"`
	Zones     []Zone    `json:"zones,omitempty"`
	Nodes     []Node    `json:"nodes,omitempty"`
	// IncompleteZones may have nodes that the job has missed, because no node of these zones has
	// sent a list of members.
	IncompleteZones []string `json:"incomplete_zones,omitempty"`
}

// Zone is the progress of a job in one zone.
type Zone struct {
	Zone    string  `json:"zone"`
	Nodes   int     `json:"nodes"`
	Done    int     `json:"done"`              // nodes that have the image
	Failed  int     `json:"failed"`            // nodes that failed or were cancelled
	Skipped int     `json:"skipped,omitempty"` // nodes that the image is not meant for
	Layers  []int64 `json:"layers"`            // bytes fetched of each of Job.Layers, sum over the zone's nodes
}

// Node is the progress of a job at one node.
type Node struct {
	PeerID string `json:"peer_id"`
	Name   string `json:"name"` // its address
	Zone   string `json:"zone"`
	State  State  `json:"state"`
	Reason string `json:"reason,omitempty"`
	Do     string `json:"do,omitempty"` // the remedy for Reason, in a job with Keep
	// Note is for a node that succeeded. It says why its runtime may have read layers from the
	// registry.
	Note   string      `json:"note,omitempty"`
	Layers []NodeLayer `json:"layers,omitempty"` // empty after the node has succeeded
}

// NodeLayer is the progress of one blob at one node.
type NodeLayer struct {
	Digest digest.Digest `json:"digest"`
	State  State         `json:"state"`
	Bytes  int64         `json:"bytes"` // fetched so far
	Reason string        `json:"reason,omitempty"`
}

// job is a job of this node. Its fields are guarded by Manager.mu.
type job struct {
	Job                          // without the sums, and without the blobs of its nodes
	states          []blobStates // of each of Nodes
	request         Request      // Authorization is cleared when the job ends
	reported        time.Time    // when a node last reported on a blob
	cancelRequested bool
	cancel          context.CancelFunc // nil unless running
}

func newJob(id ID, r Request, created time.Time) *job {
	return &job{request: r, Job: Job{
		ID: id, Image: r.Image.String(), Patterns: r.Files, Platforms: r.Platforms, Scope: r.Scope, Unpack: r.Unpack, State: Queued, Created: created, Updated: created,
		Keep: r.Wish != 0,
	}}
}

// summary returns the job without its layers, zones and nodes. The caller holds Manager.mu.
func (j *job) summary() Job {
	out := j.Job
	out.Bytes, out.Total, out.Layers, out.LeftOut, out.Zones, out.Nodes = 0, 0, nil, nil, nil, nil
	for k, l := range j.Layers {
		out.Total += int64(len(j.Nodes)) * max(l.Size, 0)
		for i := range j.Nodes {
			out.Bytes += j.fetched(i, k)
		}
	}
	return out
}

// view returns the whole job for users of the package, with the sums over its nodes. The caller holds
// Manager.mu.
func (j *job) view() Job {
	out := j.summary()
	out.Layers, out.LeftOut, out.Nodes = j.Layers, j.LeftOut, slices.Clone(j.Nodes)
	for i, n := range out.Nodes {
		out.Nodes[i].Layers = j.states[i].all(j.Layers)
		if j.Keep && n.State == Failed {
			out.Nodes[i].Do, _ = Remedy(n.Reason)
		}
		at := slices.IndexFunc(out.Zones, func(z Zone) bool { return z.Zone == n.Zone })
		if at < 0 {
			at = len(out.Zones)
			out.Zones = append(out.Zones, Zone{Zone: n.Zone, Layers: make([]int64, len(j.Layers))})
		}
		z := &out.Zones[at]
		z.Nodes++
		switch n.State {
		case Succeeded:
			z.Done++
		case Failed, Cancelled:
			z.Failed++
		case Skipped:
			z.Skipped++
		}
		for k := range j.Layers {
			z.Layers[k] += j.fetched(i, k)
		}
	}
	return out
}

// maxStates is how many states of single blobs a job may have on disk and in messages. More may exceed maxRecord
// or maxFound.
const maxStates = maxLayers

// bounded returns a view without the states of single blobs if there are too many of them.
func (j Job) bounded() Job {
	states := 0
	for _, n := range j.Nodes {
		states += len(n.Layers)
	}
	if states > maxStates {
		for i := range j.Nodes {
			j.Nodes[i].Layers = nil
		}
	}
	return j
}

// fetched returns how many bytes of a blob a node has. A node that has succeeded or was skipped
// counts as having all of them.
func (j *job) fetched(node, blob int) int64 {
	size := j.Layers[blob].Size
	if s := j.Nodes[node].State; s == Succeeded || s == Skipped {
		return max(size, 0)
	}
	return j.states[node].get(blob, size).Bytes
}
