package unpack

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/opencontainers/go-digest"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/internal/lrucache"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/internal/units"
)

const (
	// Measuring takes about as long as unpacking. It is left out if the disk has room for
	// plentyRatio times the compressed layers, and for plentyBytes besides.
	plentyRatio = 10
	plentyBytes = 2 << 30

	watchInterval = 100 * time.Millisecond // between two looks at the disk during a pull
	overflowPause = time.Hour              // how long an image that filled the disk needs more room than it had
)

// disk is the state of a file system, in bytes.
type disk struct{ total, free int64 }

// diskOf returns the file system of a directory. If this process cannot see the directory, the
// nearest one above it counts. In a pod that is the root of the container, which is on the
// runtime's disk too.
func diskOf(dir string) (disk, error) {
	for {
		var s unix.Statfs_t
		err := unix.Statfs(dir, &s)
		if err == nil {
			return disk{total: int64(s.Blocks) * int64(s.Bsize), free: int64(s.Bavail) * int64(s.Bsize)}, nil
		}
		if dir == filepath.Dir(dir) {
			return disk{}, fmt.Errorf("free space of %s: %w", dir, err)
		}
		dir = filepath.Dir(dir)
	}
}

// same reports whether two states are those of one disk. Device numbers do not tell in a container.
func (d disk) same(o disk) bool {
	return d.total == o.total && max(d.free-o.free, o.free-d.free) <= d.total/100
}

// overflow is a pull that took more of the disk than was expected, and was stopped.
type overflow struct {
	room int64 // bytes that were not enough
	at   time.Time
}

// room keeps pulls from filling the disk of the runtime.
type room struct {
	cfg       Config
	diskOf    func(dir string) (disk, error)
	sizes     *lru.Cache[digest.Digest, int64]    // of the files of layers
	overflows *lru.Cache[digest.Digest, overflow] // by image

	mu       sync.Mutex    // guards the fields below
	promised int64         // bytes, to the pulls that run
	ended    chan struct{} // closed and replaced when one of them ends
}

func newRoom(cfg Config) *room {
	return &room{
		cfg: cfg, diskOf: diskOf, ended: make(chan struct{}),
		sizes: lrucache.New[digest.Digest, int64](maxRecalled), overflows: lrucache.New[digest.Digest, overflow](maxRecalled),
	}
}

// fill calls pull if the disk of dir has room for the layers of an image, and stops it if the disk
// gets too full nevertheless. Otherwise it fails with ErrNoRoom.
func (r *room) fill(ctx context.Context, dir string, i Image, pull func(context.Context) error) error {
	need, err := r.need(ctx, dir, i)
	if err != nil {
		return err
	}
	if need == 0 { // the runtime has all layers
		return pull(ctx)
	}
	spare, err := r.promise(ctx, dir, need)
	if err != nil {
		return err
	}
	defer r.release(need)
	watched, stop := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { stop(r.watch(watched, dir)) })
	err = pull(watched)
	stop(nil)
	watcher.Wait()
	if err != nil && (errors.Is(context.Cause(watched), ErrNoRoom) || isDiskFull(err)) {
		r.overflows.Add(i.Digest, overflow{spare, time.Now()})
		return fmt.Errorf("%w: stopped, because %s ran full although it had %s to spare", ErrNoRoom, dir, units.Rounded(spare))
	}
	return err
}

// isDiskFull reports whether the message of a runtime says that its disk is full.
func isDiskFull(err error) bool { return strings.Contains(err.Error(), unix.ENOSPC.Error()) }

// need returns how many bytes a pull takes: runtimes hold the layers too, at least for a while.
func (r *room) need(ctx context.Context, dir string, i Image) (int64, error) {
	d, err := r.diskOf(dir)
	if err != nil {
		return 0, err
	}
	var need int64
	for _, l := range i.Layers {
		need += l.Size
	}
	plenty := r.spare(d) >= plentyRatio*need+plentyBytes
	for _, l := range i.Layers {
		size, known := r.sizes.Get(l.Digest)
		switch {
		case known:
		case plenty:
			size = usualRatio * l.Size
		default:
			if size, err = measure(ctx, l, d.total); err != nil {
				return 0, err
			}
			r.sizes.Add(l.Digest, size)
		}
		need += size
	}
	if o, ok := r.overflows.Get(i.Digest); ok && time.Since(o.at) < overflowPause {
		need = max(need, o.room+o.room/4)
	}
	return need, nil
}

// spare returns how many bytes of a disk pulls may take.
func (r *room) spare(d disk) int64 { return d.free - r.cfg.MinFree(d.total) }

// promise reserves room for a pull, and returns how much the disk has to spare. If the room is
// lacking only because of the reservations of other pulls, it waits for those pulls.
func (r *room) promise(ctx context.Context, dir string, need int64) (spare int64, err error) {
	for {
		d, err := r.look(dir, need)
		if err != nil {
			return 0, err
		}
		r.mu.Lock()
		others, ended := r.promised, r.ended
		fits := need+others <= r.spare(d)
		if fits {
			r.promised += need
		}
		r.mu.Unlock()
		if fits {
			return r.spare(d), nil
		}
		if others == 0 {
			return 0, fmt.Errorf("%w: the image takes %s, but %s has %s free, and min-free is %s", ErrNoRoom,
				units.Rounded(need), dir, units.Rounded(d.free), units.Rounded(r.cfg.MinFree(d.total)))
		}
		select {
		case <-ended:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

func (r *room) release(need int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.promised -= need
	close(r.ended)
	r.ended = make(chan struct{})
}

// look returns the state of the disk, after this node's cache has made room for need if it can.
func (r *room) look(dir string, need int64) (disk, error) {
	d, err := r.diskOf(dir)
	if err != nil || need <= r.spare(d) {
		return d, err
	}
	if cache, err := r.diskOf(r.cfg.CacheDir); err == nil && cache.same(d) && r.cfg.Yield(need) == nil {
		return r.diskOf(dir)
	}
	return d, nil
}

// watch returns ErrNoRoom when a quarter of min-free is used up, and nil when ctx ends. With the
// 20 % that are the default on Kubernetes, that is where the kubelet begins to evict pods.
func (r *room) watch(ctx context.Context, dir string) error {
	for sleep.For(ctx, watchInterval) {
		if d, err := r.look(dir, 0); err == nil && d.free < r.cfg.MinFree(d.total)/4*3 {
			return ErrNoRoom
		}
	}
	return nil
}
