package unpack

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	logging "github.com/ipfs/go-log/v2"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/share"
	"github.com/meshd-project/meshd/internal/sleep"
)

var log = logging.Logger("meshd/unpack")

// Kinds of errors, for errors.Is.
var (
	ErrUnavailable = errors.New("container runtime unavailable")
	ErrForbidden   = errors.New("permission denied") // this process may not open the socket
	ErrNoRoom      = errors.New("no room on the disk of the runtime")
)

const (
	askTime     = time.Minute      // for everything but a pull
	cleanUpTime = 10 * time.Second // after a pull, even if that was cancelled
	followTime  = 5 * time.Second  // between two questions for dockerd's events
	maxPulls    = 256              // at once; package preheat has lower limits for each registry
	maxRecalled = 4096             // entries of each cache
)

// Config configures a Runtime. Its functions must be safe for concurrent use.
type Config struct {
	Socket string // path
	File   string // stores which images meshd has pulled
	Mirror string // HOST:PORT at which the runtime reaches this node's mirror
	// MinFree returns how many bytes have to stay free on a disk of this size.
	MinFree func(total int64) int64
	// CacheDir is the directory of this node's cache. If the runtime uses the same disk, Yield is
	// called to make room there for so many bytes besides MinFree.
	CacheDir string
	Yield    func(bytes int64) error
}

// Image is an image whose blobs are in this node's cache.
type Image struct {
	Repository    string        // with its registry
	Tag           string        // "" if containers name the image by its digest
	Digest        digest.Digest // of its index, or of its manifest if it has none
	Config        Blob
	Layers        []Blob // for this host's platform, the lowest first
	Authorization string // the header for its registry, "" for none
}

// Name returns the name by which containers use the image.
func (i Image) Name() string {
	if i.Tag == "" {
		return i.Repository + "@" + i.Digest.String()
	}
	return i.Repository + ":" + i.Tag
}

// stagedName returns the name by which dockerd and podman pull the image from a mirror.
func (i Image) stagedName(mirror string) string {
	return mirror + "/" + strings.Replace(i.Repository, ":", ".port-", 1) + "@" + i.Digest.String()
}

// Blob is a layer or the configuration of an image.
type Blob struct {
	Digest digest.Digest
	DiffID digest.Digest // of a layer once it is decompressed; "" if unknown
	Size   int64
	Data   io.ReaderAt
}

// Runtime is a container runtime on this host.
type Runtime struct {
	cfg     Config
	pulls   *share.Slots // one for each digest
	room    *room
	own     *ownImages
	diffIDs *lru.Cache[string, []digest.Digest] // of the runtime's images, by ID
}

// New returns the runtime that listens on a Unix socket. It does not connect.
func New(cfg Config) *Runtime {
	return &Runtime{
		cfg: cfg, pulls: share.New(maxPulls, 1), room: newRoom(cfg), own: openOwnImages(cfg.File),
		diffIDs: lrucache.New[string, []digest.Digest](maxRecalled),
	}
}

// Run follows dockerd's events until ctx is done, and returns nil. dockerd remembers only a few, so
// without Run replaced versions would stay on a busy host.
func (r *Runtime) Run(ctx context.Context) error {
	for sleep.For(ctx, followTime) {
		r.own.follow(ctx, r.cfg.Socket)
	}
	cleanUp, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpTime)
	defer cancel()
	r.own.close(cleanUp)
	return nil
}

// client is one connection to a runtime.
type client interface {
	// inspect returns the image with a name or ID. Its id is "" if the runtime has none.
	inspect(ctx context.Context, name string) (stored, error)
	// list returns all images, without their diffIDs. Only list tells births, and all tags.
	list(ctx context.Context) ([]stored, error)
	// claims returns the claims that list does not show, since the call that returned the cursor.
	claims(ctx context.Context, cursor int64) (claims, error)
	// isUsed reports whether there is a container of an image, running or not.
	isUsed(ctx context.Context, s stored) (bool, error)
	remove(ctx context.Context, s stored) error
	// directory returns where the runtime unpacks images.
	directory(ctx context.Context) (string, error)
	// pull stages the blobs of an image and pulls it. The note is that of Runtime.Unpack.
	pull(ctx context.Context, i Image, mirror string) (note string, err error)
	// pin pins these images, and unpins all others that it has pinned, if the runtime has pins.
	pin(ctx context.Context, names []string) error
	close()
}

// stored is an image in a runtime.
type stored struct {
	id      string
	tags    []string // and each REPOSITORY@DIGEST by which it was pulled, if the runtime tells
	digests []string // REPOSITORY@DIGEST
	diffIDs []digest.Digest
	pinned  bool
	// birth changes if the image is removed and pulled again. With dockerd it is constant, because
	// dockerd's events report that instead. It is "" if the runtime does not tell who has pulled
	// the image.
	birth string
}

// claims is a part of a runtime's log.
type claims struct {
	names  []string // by which images were pulled, run or deleted
	gap    bool     // some may be missing
	cursor int64    // where the part ends; 0 if the log is empty, or there is none
}

// is reports whether the runtime knows the image under a digest.
func (s stored) is(d digest.Digest) bool {
	return slices.ContainsFunc(s.digests, func(name string) bool { return strings.HasSuffix(name, "@"+d.String()) })
}

// Has reports whether the runtime has an image, and whether its name stands for this digest there.
// An image that is asked for by its digest is never removed.
func (r *Runtime) Has(ctx context.Context, name string, d digest.Digest) (has bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	if strings.Contains(name, "@") {
		if err := r.own.claim(ctx, name); err != nil {
			return false, fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
	}
	err = with(ctx, r.cfg.Socket, func(c client) error {
		s, err := c.inspect(ctx, name)
		has = s.is(d)
		return err
	})
	return has, err
}

// Unpack returns nil once the runtime has the image under its name, with its digest. note is ""
// unless the runtime may have read layers from the registry. Then note explains why.
func (r *Runtime) Unpack(ctx context.Context, i Image) (note string, err error) {
	release, err := r.pulls.Wait(ctx, i.Digest.String())
	if err != nil {
		return "", err
	}
	defer release()
	if has, err := r.Has(ctx, i.Name(), i.Digest); has || err != nil {
		return "", err
	}
	err = with(ctx, r.cfg.Socket, func(c client) error {
		note, err = r.pull(ctx, c, i)
		return err
	})
	if note != "" {
		log.Warnw("runtime may have read an image from the registry", "ref", i.Name(), "err", note)
	}
	return note, err
}

// pull has the runtime pull an image that it lacks.
func (r *Runtime) pull(ctx context.Context, c client, i Image) (note string, err error) {
	r.own.tidy(ctx, c)
	p, err := r.own.begin(ctx, c, i, i.stagedName(r.cfg.Mirror))
	if err != nil {
		return "", err
	}
	defer r.own.tidy(ctx, c)
	defer r.own.end(ctx, c, p)
	dir, err := c.directory(ctx)
	if err != nil {
		return "", err
	}
	i.Layers = i.Layers[r.sharedLayers(ctx, c, p.before, i.Layers):]
	err = r.room.fill(ctx, dir, i, func(ctx context.Context) error {
		note, err = c.pull(ctx, i, r.cfg.Mirror)
		return err
	})
	if err != nil {
		return "", err
	}
	s, err := c.inspect(ctx, i.Name())
	if err != nil {
		return "", err
	}
	if !s.is(i.Digest) {
		return "", fmt.Errorf("after its pull, %s points to %q and not to %s", i.Name(), s.digests, i.Digest)
	}
	return note, nil
}

// sharedLayers returns how many of the lowest layers the runtime has unpacked for other images.
func (r *Runtime) sharedLayers(ctx context.Context, c client, images []stored, layers []Blob) (most int) {
	for _, s := range images {
		have, ok := r.diffIDs.Get(s.id)
		if !ok {
			found, err := c.inspect(ctx, s.id)
			if err != nil || found.id == "" {
				continue
			}
			have = found.diffIDs
			r.diffIDs.Add(s.id, have)
		}
		n := 0
		for n < min(len(have), len(layers)) && have[n] == layers[n].DiffID {
			n++
		}
		most = max(most, n)
	}
	return most
}

// Hold looks after the images that this host keeps, given as the digest of each name. It returns
// the names that do not point to their digest. It pins these images, unpins meshd's other images,
// and removes replaced versions that containers no longer use.
func (r *Runtime) Hold(ctx context.Context, images map[string]digest.Digest) (gone []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	err = with(ctx, r.cfg.Socket, func(c client) error {
		names := slices.Sorted(maps.Keys(images))
		for _, name := range names {
			s, err := c.inspect(ctx, name)
			if err != nil {
				return err
			}
			if !s.is(images[name]) {
				gone = append(gone, name)
			}
		}
		if err := c.pin(ctx, names); err != nil && ctx.Err() == nil {
			log.Warnw("cannot pin or unpin kept images", "err", err)
		}
		r.own.tidy(ctx, c)
		return nil
	})
	return gone, err
}
