package store

import (
	"fmt"
	"time"
)

// Limits on what a caller may pass in.
const (
	MaxProof     = 512     // bytes of a piece's proof, see Partial.FinishPiece
	MaxMediaType = 255     // bytes of a media type
	MaxPieces    = 1 << 20 // pieces of one blob
)

// Defaults of Config.
const (
	DefaultMinFree   = 1 << 30 // bytes; 5 % of the disk if that is less
	DefaultPieceSize = 1 << 20 // bytes
)

const (
	// keepHashesFor is how long the piece hashes of an unused blob stay in memory.
	keepHashesFor = 24 * time.Hour
	// scrubEvery is the time between two full checks of a blob for damage.
	scrubEvery = 7 * 24 * time.Hour
)

// Config configures a Store.
type Config struct {
	// Dir is the store's own directory. Open creates it if it is missing.
	Dir string
	// ExternalDir is a directory of blobs of another program, such as containerd's content store
	// (contentdir.go). The store serves blobs from there in place instead of keeping a copy. Empty:
	// none.
	ExternalDir string
	// PinsCopy is a file outside of Dir with a copy of the pins. Open restores the pins from that
	// file if Dir has none, for example because it was emptied. Empty: no copy.
	PinsCopy string
	// Capacity limits the room of all blobs, partial ones included. 0: only the disk limits it.
	Capacity int64
	// LowWater is how many bytes of blobs are left after an eviction that Capacity made necessary.
	// A value below Capacity leaves room for the next pulls, so that not each of them has to
	// evict. 0: Capacity, which evicts only what is needed.
	LowWater int64
	// MinFree is how many bytes of the disk the store leaves free for other programs. 0: the
	// lesser of 1 GiB and 5 % of the disk; negative: none.
	MinFree int64
	// FreeTarget is how many bytes of the disk are free after an eviction that MinFree made
	// necessary. 0: MinFree, which evicts only what is needed.
	FreeTarget int64
	// OwnDisk says that no other program writes to the disk, so clients need no room there.
	OwnDisk bool
	// MaxDirty limits the bytes of blobs that wait in memory for the disk. Further pieces are written
	// at once, and their writers wait if the disk is slow. 0: only the kernel limits them.
	MaxDirty int64
	// PieceSize returns the piece size in bytes for a blob of size bytes. It applies to blobs that
	// Put stores and to sidecars that are computed again. nil: always 1 MiB.
	PieceSize func(size int64) int64
	// ScrubRate is how many bytes per second are read by Run to find damaged blobs. 0: no
	// scrubbing.
	ScrubRate int64
	// Migration renames the blobs of earlier formats. The zero value leaves them as they are.
	Migration Migration
}

// Validate reports the first invalid field. The error wraps ErrInvalid.
func (c Config) Validate() error {
	switch {
	case c.Dir == "":
		return fmt.Errorf("store: no directory given: %w", ErrInvalid)
	case c.Capacity < 0:
		return fmt.Errorf("store: capacity of %d bytes: %w", c.Capacity, ErrInvalid)
	case c.LowWater < 0 || c.LowWater > c.Capacity:
		return fmt.Errorf("store: low water mark of %d bytes with a capacity of %d: %w", c.LowWater, c.Capacity, ErrInvalid)
	case c.FreeTarget < 0 || c.FreeTarget > 0 && c.FreeTarget < c.MinFree:
		return fmt.Errorf("store: free target of %d bytes below the minimum of %d: %w", c.FreeTarget, c.MinFree, ErrInvalid)
	case c.ScrubRate < 0:
		return fmt.Errorf("store: scrub rate of %d bytes/s: %w", c.ScrubRate, ErrInvalid)
	}
	return nil
}

func (c Config) withDefaults() Config {
	if c.PieceSize == nil {
		c.PieceSize = func(int64) int64 { return DefaultPieceSize }
	}
	if c.LowWater == 0 {
		c.LowWater = c.Capacity
	}
	return c
}

// Reserved returns how many bytes to leave free on a disk of total bytes.
func (c Config) Reserved(total int64) int64 {
	switch {
	case c.MinFree < 0:
		return 0
	case c.MinFree > 0:
		return c.MinFree
	}
	return min(DefaultMinFree, total/20)
}
