package node

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/opencontainers/go-digest"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/exchange/swarm"
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/seed/storage"
)

// openBucketTimeout is how long a cloud provider's SDK may take to get ready before the first
// request, for example to look for credentials.
const openBucketTimeout = 10 * time.Second

// disk is where the node keeps blobs.
type disk struct {
	store  *store.Store
	bucket *storage.Tier // nil without --seed-storage
}

// openDisk opens the store and the bucket, and migrates them with the records of the last run.
func openDisk(cfg *config.Config, last *savedTags, c *closers) (*disk, error) {
	migration := newMigration(cfg, last)
	s, err := openStore(cfg, migration.ForStore())
	if err != nil {
		return nil, err
	}
	c.add(s.Close)
	last.file.Migrated = func() bool { return migration.Done(s) }
	bucket, err := openBucket(cfg, s, migration.MayUseBare, c)
	if err != nil {
		return nil, err
	}
	return &disk{store: s, bucket: bucket}, nil
}

// has reports whether all of a blob is in the store.
func (d *disk) has(name digest.Digest) bool {
	info, err := d.store.Stat(name)
	return err == nil && info.Complete
}

func openStore(cfg *config.Config, migration store.Migration) (*store.Store, error) {
	var disk unix.Statfs_t
	if err := unix.Statfs(cfg.DataDir, &disk); err != nil && cfg.Store.MinFreeShare > 0 {
		return nil, fmt.Errorf("--min-free: %s: %w", cfg.DataDir, err)
	}
	c := storeConfig(cfg.Store, inDataDir(cfg, config.BlobDir), int64(disk.Blocks)*int64(disk.Bsize))
	c.Migration = migration
	c.PinsCopy = inDataDir(cfg, config.PinsFile)
	c.OwnDisk = hasOwnDisk(os.DirFS("/"), cfg.DataDir)
	c.MaxDirty = memoryLimit() / 4 // the page cache counts towards the limit
	s, err := store.Open(c)
	if err != nil {
		return nil, fmt.Errorf("open the store (--data-dir, --containerd-content): %w", fileperm.Explain(err))
	}
	return s, nil
}

// storeConfig returns the configuration of a store in dir, on a disk of diskSize bytes.
func storeConfig(c config.Store, dir string, diskSize int64) store.Config {
	out := store.Config{
		Dir: dir, ExternalDir: c.ContainerdContent, Capacity: int64(c.CacheSize), LowWater: int64(c.CacheLow), MinFree: int64(c.MinFree),
		FreeTarget: int64(c.FreeTarget), ScrubRate: int64(c.ScrubRate),
		PieceSize: func(size int64) int64 { return swarm.LayoutOf(size).PieceSize },
	}
	if c.CacheLow == 0 {
		out.LowWater = out.Capacity / 10 * 9
	}
	if c.MinFreeShare > 0 {
		out.MinFree = int64(c.MinFreeShare * float64(diskSize))
		if out.FreeTarget < out.MinFree {
			out.FreeTarget = out.MinFree + diskSize/20
		}
	} else if c.FreeTarget == 0 {
		out.FreeTarget = out.Reserved(diskSize) * 3 / 2
	}
	return out
}

// openBucket prepares the bucket of a seed that has one. It sends no request to the bucket, which
// may be unavailable.
func openBucket(cfg *config.Config, s *store.Store, mayUseBare func(digest.Digest) bool, c *closers) (*storage.Tier, error) {
	if cfg.Store.SeedStorage == "" {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), openBucketTimeout)
	defer cancel()
	b, err := storage.Open(ctx, cfg.Store.SeedStorage)
	if err != nil {
		return nil, fmt.Errorf("--seed-storage: %w", err)
	}
	c.add(b.Close)
	tier := storage.New(b, s)
	tier.WritePrivate = cfg.Seeds.Private == config.PrivateBucket
	tier.MayUseBare = mayUseBare
	return tier, nil
}
