package copies

import (
	"context"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
)

const (
	// renewTime is the time after which a seed fetches an attestation again if its image is still in
	// use. That keeps the list of its referrers current.
	renewTime = 6 * time.Hour
	// attestationTimeout bounds each fetch, and attestationWorkers their number at a time.
	attestationTimeout = 5 * time.Minute
	attestationWorkers = 4
)

// Attestations completes the images that a seed copies. Only Docker pulls attestations, so hosts with
// other runtimes have none to offer. Registries count each attestation as a pull, so the seed fetches
// them only while some host needs them. It is bounded and safe for concurrent use.
type Attestations struct {
	needed  func() bool
	queue   chan queued
	copied  *lru.Cache[digest.Digest, struct{}] // manifests
	byImage *lru.Cache[digest.Digest, Blob]     // the attestation of each image in the copied indexes

	mu  sync.Mutex                  // held to queue an attestation
	due *lru.Cache[Blob, time.Time] // when each attestation may be queued again
}

// queued is an attestation that waits to be fetched.
type queued struct {
	Blob
	since time.Time
}

// NewAttestations returns Attestations that fetches nothing until Run. needed reports whether some
// host has a client that needs attestations.
func NewAttestations(needed func() bool) *Attestations {
	return &Attestations{
		needed: needed, queue: make(chan queued, maxQueued), copied: lrucache.New[digest.Digest, struct{}](maxQueued),
		byImage: lrucache.New[digest.Digest, Blob](maxQueued), due: lrucache.New[Blob, time.Time](maxQueued),
	}
}

// Copied takes a manifest or an index that a host has offered. An attestation is fetched once both its
// index and its image have been offered, in any order.
func (a *Attestations) Copied(b Blob, data []byte) {
	a.copied.Add(b.Digest, struct{}{})
	a.queueFor(b.Digest)
	index, _ := oci.ParseManifest(data)
	for _, entry := range index.Manifests {
		image := oci.AttestedImage(entry)
		if image != "" {
			a.byImage.Add(image, Blob{Ref: b.Ref, Digest: entry.Digest, Private: b.Private})
		}
		if a.copied.Contains(image) {
			a.queueFor(image)
		}
	}
}

// queueFor queues the attestation of an image, if that is known and due.
func (a *Attestations) queueFor(image digest.Digest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	attestation, known := a.byImage.Get(image)
	if due, _ := a.due.Get(attestation); known && time.Now().After(due) && len(a.queue) < cap(a.queue) {
		a.due.Add(attestation, time.Now().Add(renewTime))
		a.queue <- queued{attestation, time.Now()}
	}
}

// Run calls fetch for the queued attestations until ctx ends. After a failure, a later offer of the
// image queues its attestation again.
func (a *Attestations) Run(ctx context.Context, fetch func(ctx context.Context, attestation oci.Image, private bool) error) error {
	var workers errgroup.Group
	workers.SetLimit(attestationWorkers)
	for {
		select {
		case <-ctx.Done():
			return workers.Wait()
		case next := <-a.queue:
			b := next.Blob
			if !a.awaitDemand(ctx, next.since) {
				a.due.Remove(b)
				continue
			}
			workers.Go(func() error {
				ctx, cancel := context.WithTimeout(ctx, attestationTimeout)
				defer cancel()
				if err := fetch(ctx, oci.Image{Ref: b.Ref, Digest: b.Digest}, b.Private); err != nil {
					log.Infow("cannot fetch the attestation of a copied image", "ref", b.Ref.String(), "blob", b.Digest, "err", err)
					a.due.Add(b, time.Now().Add(repeatTime))
				}
				return nil
			})
		}
	}
}

// awaitDemand reports whether some host needs attestations. It waits for such a host until renewTime
// after since, so that the first Docker in a mesh also gets the images that are in use.
func (a *Attestations) awaitDemand(ctx context.Context, since time.Time) bool {
	for !a.needed() {
		if time.Since(since) >= renewTime || !sleep.For(ctx, demandInterval) {
			return false
		}
	}
	return true
}
