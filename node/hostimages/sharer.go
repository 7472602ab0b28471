package hostimages

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
)

var log = logging.Logger("meshd/hostimages")

const (
	lookEvery     = time.Minute // for new images
	askTimeout    = 10 * time.Second
	clientTimeout = 3 * time.Second  // for a question that a client waits for
	maxRetryPause = 30 * time.Minute // until a repository that gave no answer is asked again
	maxYield      = time.Minute      // for which pulls keep a blob from being hashed
)

// Config connects a Sharer to its node. The functions may be called concurrently.
type Config struct {
	Dir string // containerd's content store
	// Head asks a registry for a blob or a manifest. It returns the errors of package origin.
	Head func(ctx context.Context, ref oci.Ref, d digest.Digest, manifest bool, authorization string) error
	// Listed reports whether a registry is in the node's configuration.
	Listed func(registry string) bool
	// Has reports whether the store has a complete blob of that name.
	Has func(name digest.Digest) bool
	// Adopt makes the node serve a file under a name. It returns the errors of store.Adopt.
	Adopt func(ctx context.Context, name digest.Digest, public bool) error
	// Busy reports whether pulls are under way.
	Busy func() bool
}

// Sharer shares containerd's images.
type Sharer struct {
	cfg     Config
	content contentStore
	blobs   atomic.Pointer[[]blob] // of the last look

	// Used by Run alone.
	done    map[blob]bool
	retries map[oci.Ref]retry
}

// retry says when a repository that gave no answer is asked again.
type retry struct {
	at    time.Time
	pause time.Duration
}

// New returns a Sharer that shares nothing until Run.
func New(cfg Config) *Sharer {
	s := &Sharer{cfg: cfg, content: contentStore(cfg.Dir)}
	s.blobs.Store(new([]blob))
	return s
}

// Allows reports whether containerd's file of d may be served to a client that has access to the
// repository ref. If authorization is empty, a true result makes the blob public.
func (s *Sharer) Allows(ref oci.Ref, d digest.Digest, manifest bool, authorization string) bool {
	if name, _ := s.content.find(d); name == "" {
		return false
	}
	if !s.cfg.Listed(ref.Registry) && !slices.Contains(*s.blobs.Load(), blob{ref, d, manifest}) {
		return false
	}
	// That a manifest names the blob is not enough: some registries accept manifests unchecked.
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	return s.cfg.Head(ctx, ref, d, manifest, authorization) == nil
}

// Run shares the images that containerd has, and later ones, until ctx is done.
func (s *Sharer) Run(ctx context.Context) error {
	for failed := false; ; {
		images, err := s.content.images()
		if err == nil {
			s.shareAll(ctx, s.content.blobs(images))
		} else if !failed {
			log.Warnw("cannot read containerd's list of images: those pulled without meshd are not shared", "err", err)
		}
		if failed = err != nil; !sleep.For(ctx, lookEvery) {
			return nil
		}
	}
}

// shareAll shares the blobs that are not shared yet, and forgets all that are not in the list.
func (s *Sharer) shareAll(ctx context.Context, blobs []blob) {
	s.blobs.Store(&blobs)
	done, retries := make(map[blob]bool), make(map[oci.Ref]retry)
	private, away := make(map[oci.Ref]bool), make(map[string]bool)
	for _, b := range blobs {
		if _, ok := retries[b.ref]; !ok {
			retries[b.ref] = s.retries[b.ref]
		}
		done[b] = s.done[b]
		if done[b] || away[b.ref.Registry] || time.Now().Before(retries[b.ref].at) || ctx.Err() != nil {
			continue
		}
		name, _ := store.Scoped(b.ref.Registry, b.digest)
		if name == "" || s.cfg.Has(name) {
			done[b] = true
			continue
		}
		isPublic, err := s.isPublic(ctx, b, private)
		if err != nil {
			log.Infow("registry gave no answer, containerd's image is not shared yet", "ref", b.ref.String(), "err", err)
			pause := min(2*retries[b.ref].pause+lookEvery, maxRetryPause)
			retries[b.ref] = retry{time.Now().Add(pause), pause}
			away[b.ref.Registry] = errors.Is(err, context.DeadlineExceeded) || errors.Is(err, oci.ErrThrottled)
			continue
		}
		done[b] = s.adopt(ctx, name, isPublic)
	}
	s.done, s.retries = done, retries
}

// isPublic reports whether the registry gives that very blob to anonymous clients. private has the
// repositories that have refused them, and isPublic may add the blob's.
func (s *Sharer) isPublic(ctx context.Context, b blob, private map[oci.Ref]bool) (bool, error) {
	if private[b.ref] {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	switch err := s.cfg.Head(ctx, b.ref, b.digest, b.manifest, ""); {
	case err == nil:
		return true, nil
	case errors.Is(err, oci.ErrUnauthorized), errors.Is(err, oci.ErrDenied):
		private[b.ref] = true
		return false, nil
	case errors.Is(err, oci.ErrNotFound): // some registries hide private repositories
		return false, nil
	default:
		return false, errors.Join(err, ctx.Err())
	}
}

// adopt makes the store hash a blob, and returns false if that has to be tried again. It lets
// pulls go first, and leaves the disk to others for half of the time.
func (s *Sharer) adopt(ctx context.Context, name digest.Digest, public bool) bool {
	for start := time.Now(); s.cfg.Busy() && time.Since(start) < maxYield; {
		if !sleep.For(ctx, time.Second) {
			return false
		}
	}
	start := time.Now()
	err := s.cfg.Adopt(ctx, name, public)
	if errors.Is(err, store.ErrInUse) || !sleep.For(ctx, time.Since(start)) {
		return false
	}
	if err != nil {
		log.Warnw("cannot share a blob of containerd", "blob", name, "err", err)
	}
	return true
}
