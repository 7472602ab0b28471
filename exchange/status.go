package exchange

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/swarm"
)

// Status is what the exchange has done since its start and is doing now.
type Status struct {
	BytesIn        Sources       `json:"bytes_in"`
	BytesOut       Sources       `json:"bytes_out"`       // to peers; disk and origin are always 0
	ClientBytes    int64         `json:"client_bytes"`    // delivered to local readers
	OriginRequests int64         `json:"origin_requests"` // ranges asked for
	DuplicateBytes int64         `json:"duplicate_bytes"` // received over the network and not used
	Pulls          []Pull        `json:"pulls"`           // under way, oldest first
	Queued         int           `json:"queued"`          // blobs that wait for their turn, and are not in Pulls yet
	Quarantined    []Quarantined `json:"quarantined"`
	StreamedBytes  int64         `json:"streamed_bytes"`     // delivered to local readers from memory, and not stored
	NotKept        *Shortage     `json:"not_kept,omitempty"` // why blobs are not stored; absent while they are

	// PrefetchedBytes counts the bytes that came before a client opened their blob. They are added
	// when a client opens the blob, or when no client is expected any more. In the second case they
	// are added to PrefetchedUnusedBytes too.
	PrefetchedBytes       int64 `json:"prefetched_bytes"`
	PrefetchedUnusedBytes int64 `json:"prefetched_unused_bytes"`

	// OriginBytes is BytesIn.Origin by the reason for which the node has read them.
	OriginBytes map[string]int64 `json:"origin_bytes"`
}

// Sources has the number of bytes for each place that they came from or went to.
type Sources struct {
	Disk      int64 `json:"disk"`       // in: read by local clients from blobs that were complete before they asked
	Zone      int64 `json:"zone"`       // peers of this node's zone
	OtherZone int64 `json:"other_zone"` // peers of other zones
	Origin    int64 `json:"origin"`     // registries
}

// Pull is a blob on its way into the store.
type Pull struct {
	Digest  digest.Digest `json:"digest"`
	Private bool          `json:"private,omitempty"` // for clients with credentials only
	Size    int64         `json:"size"`              // -1 while unknown
	Have    int64         `json:"have"`              // bytes of verified pieces
	Readers int           `json:"readers"`
	Class   string        `json:"class"`
	Started time.Time     `json:"started"`
	BytesIn Sources       `json:"bytes_in"`
	Pieces  PieceCount    `json:"pieces"`
	// Map has a letter for each piece of the blob: d, z, o or r for one that came from disk, peers
	// of this zone, peers of other zones or the registry, and a dot for one that is missing.
	Map string `json:"-"`
	// Name is the blob's name in the store.
	Name digest.Digest `json:"-"`
	// Origin is the repository that a client named. Not everybody may see the name of a private
	// one.
	Origin swarm.OriginRef `json:"-"`
	// Reader is the peer that reads the whole blob from an origin that tells no size. It is empty
	// if this node reads the blob itself, or if nobody does yet.
	Reader peer.ID `json:"reader,omitempty"`
	// Spooled is how many bytes this node has read of the blob from an origin that tells no size.
	Spooled int64 `json:"spooled,omitempty"`
	// Streamed is true if the blob goes to its readers without being stored, because the disk does
	// not take it.
	Streamed bool `json:"streamed,omitempty"`
}

// Quarantined is a peer that this node asks for no pieces for a while.
type Quarantined struct {
	Peer  peer.ID   `json:"peer"`
	Until time.Time `json:"until"`
	Why   string    `json:"why"`
}

// Status returns the counters, and the pulls that are under way now.
func (x *Exchange) Status() Status {
	passedOn := x.cfg.PassedOn()
	st := Status{
		BytesIn:        x.counters.in.sources(),
		BytesOut:       x.uploads.sent.sources(),
		ClientBytes:    x.counters.clients.Load(),
		OriginRequests: x.originReads.requests.Load(),
		OriginBytes:    x.originReads.bytesByReason(passedOn),
		DuplicateBytes: x.counters.duplicate.Load(),
		StreamedBytes:  x.counters.streamed.Load(),
		NotKept:        x.storage.disk.shortage(),
		Pulls:          []Pull{},
		Queued:         x.pulls.queue.Waiting(),
		Quarantined:    x.quarantine.list(),
	}
	st.BytesIn.Origin += passedOn
	st.PrefetchedBytes, st.PrefetchedUnusedBytes = x.prefetches.counts()
	for _, p := range x.pulls.list() {
		st.Pulls = append(st.Pulls, x.statusOf(p))
	}
	slices.SortFunc(st.Pulls, func(a, b Pull) int { return a.Started.Compare(b.Started) })
	slices.SortFunc(st.Quarantined, func(a, b Quarantined) int { return strings.Compare(string(a.Peer), string(b.Peer)) })
	return st
}

// Pull returns what Status shows of one blob that is on its way. name is the blob's name in the
// store.
func (x *Exchange) Pull(name digest.Digest) (Pull, bool) {
	p := x.pulls.get(name)
	if p == nil {
		return Pull{}, false
	}
	return x.statusOf(p), true
}

// statusOf describes a pull. It counts as public already if it is wanted without credentials.
func (x *Exchange) statusOf(p *pull) Pull {
	status := p.status()
	status.Private = !x.visibility.isPublic(p.digest) && x.visibility.needsCredentials(blobAt{p.digest, status.Origin})
	return status
}

func (p *pull) status() Pull {
	readers, class := p.users.status()
	status := Pull{
		Digest: contentOf(p.digest), Readers: readers,
		Class: "background", Started: p.started, BytesIn: p.bytesIn.sources(),
		Name: p.digest, Origin: p.origins.responsible(),
	}
	p.state.describe(&status)
	if class == swarm.Foreground {
		status.Class = "foreground"
	}
	if status.Size < 0 {
		status.Reader, status.Spooled = p.unsized.status()
	}
	return status
}

// counters has the figures of Status to which several parts of the exchange add.
type counters struct {
	in        account
	duplicate atomic.Int64
	clients   atomic.Int64
	streamed  atomic.Int64
}

// account counts bytes by where they came from or went to.
type account struct{ disk, zone, otherZone, origin atomic.Int64 }

func (a *account) sources() Sources {
	return Sources{Disk: a.disk.Load(), Zone: a.zone.Load(), OtherZone: a.otherZone.Load(), Origin: a.origin.Load()}
}

// peer returns the counter for a peer: that of all peers in this node's zone if sameZone is true,
// else that of all peers in other zones.
func (a *account) peer(sameZone bool) *atomic.Int64 {
	if sameZone {
		return &a.zone
	}
	return &a.otherZone
}

// Values of Supplier.Source.
const (
	fromDisk      = "disk" // an earlier pull left it there
	fromZone      = "zone"
	fromOtherZone = "other_zone"
	fromOrigin    = "origin"
)

// PieceCount says how many pieces a blob has, and how many came from where. The others are missing.
type PieceCount struct {
	Total     int `json:"total"`      // 0 while the size is not known
	Disk      int `json:"disk"`       // left by an earlier pull
	Zone      int `json:"zone"`       // from peers of this node's zone
	OtherZone int `json:"other_zone"` // from peers of other zones
	Origin    int `json:"origin"`     // from the registry
}

// sources counts the pieces by where they came from, and lists that as Pull.Map does.
func (p *pieces) sources() (n PieceCount, letters string) {
	n.Total = len(p.from)
	list := make([]byte, len(p.from))
	for i, f := range p.from {
		switch f.Source {
		case fromDisk:
			n.Disk++
			list[i] = 'd'
		case fromZone:
			n.Zone++
			list[i] = 'z'
		case fromOtherZone:
			n.OtherZone++
			list[i] = 'o'
		case fromOrigin:
			n.Origin++
			list[i] = 'r'
		default:
			list[i] = '.'
		}
	}
	return n, string(list)
}
