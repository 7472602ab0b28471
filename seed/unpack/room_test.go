package unpack

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/opencontainers/go-digest"
)

const mib = 1 << 20

// archive returns a tar archive with so many files of zeros.
func archive(t *testing.T, files, size int) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for i := range files {
		if err := w.WriteHeader(&tar.Header{Name: fmt.Sprint(i), Size: int64(size)}); err != nil {
			t.Fatal(err)
		}
		_, _ = w.Write(make([]byte, size))
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func gzipped(data []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(data)
	_ = w.Close()
	return out.Bytes()
}

func blobOf(data []byte) Blob {
	return Blob{Digest: digest.FromBytes(data), Size: int64(len(data)), Data: bytes.NewReader(data)}
}

func TestMeasure(t *testing.T) {
	plain := archive(t, 2, mib)
	encoder, _ := zstd.NewWriter(nil)
	for name, row := range map[string]struct {
		layer []byte
		want  int64
	}{
		"plain":           {plain, 2 * mib},
		"gzip":            {gzipped(plain), 2 * mib},
		"gzip in parts":   {append(gzipped(plain[:mib]), gzipped(plain[mib:])...), 2 * mib},
		"zstd":            {encoder.EncodeAll(plain, nil), 2 * mib},
		"small files":     {gzipped(archive(t, 100, 1)), 100 * blockSize},
		"no archive":      {bytes.Repeat([]byte("x"), 1000), usualRatio * 1000},
		"above the limit": {gzipped(archive(t, 20, mib)), 5 * mib},
	} {
		if got, err := measure(t.Context(), blobOf(row.layer), 4*mib); got != row.want || err != nil {
			t.Errorf("%s: %d, %v; want %d", name, got, err, row.want)
		}
	}
}

// smallDisk is a disk of 100 MiB, of which 20 have to stay free.
type smallDisk struct {
	*room
	free, cached atomic.Int64 // bytes; the cache gives up the latter when it is asked
	apart        bool         // the cache is on another disk
}

func newSmallDisk(free int64) *smallDisk {
	d := &smallDisk{}
	d.free.Store(free)
	d.room = newRoom(Config{CacheDir: "cache", MinFree: func(total int64) int64 { return total / 5 }, Yield: func(int64) error {
		d.free.Add(d.cached.Swap(0))
		return nil
	}})
	d.diskOf = func(dir string) (disk, error) {
		if dir == "cache" && d.apart {
			return disk{200 * mib, 0}, nil
		}
		return disk{100 * mib, d.free.Load()}, nil
	}
	return d
}

// tenMiB returns an image with a small layer, whose files take 10 MiB.
func tenMiB(t *testing.T) Image {
	t.Helper()
	return Image{Digest: digest.FromString("image"), Layers: []Blob{blobOf(gzipped(archive(t, 10, mib)))}}
}

func TestPullBeginsOnlyIfItLeavesMinFree(t *testing.T) {
	for name, row := range map[string]struct {
		free, cached int64
		apart        bool
		want         error
	}{
		"fits":                    {free: 31 * mib},
		"only the layer fits":     {free: 29 * mib, want: ErrNoRoom},
		"the cache makes room":    {free: 20 * mib, cached: 11 * mib},
		"the cache is not on it":  {free: 20 * mib, cached: 11 * mib, apart: true, want: ErrNoRoom},
		"is below min-free as is": {free: 10 * mib, want: ErrNoRoom},
	} {
		d := newSmallDisk(row.free)
		d.cached.Store(row.cached)
		d.apart = row.apart
		pulled := false
		err := d.fill(t.Context(), "runtime", tenMiB(t), func(context.Context) error { pulled = true; return nil })
		if !errors.Is(err, row.want) || pulled != (row.want == nil) {
			t.Errorf("%s: %v, pulled: %v", name, err, pulled)
		}
	}
}

func TestPullsDoNotCountOnTheSameRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, i := newSmallDisk(45*mib), tenMiB(t)
		results := make(chan error)
		for range 3 {
			go func() {
				results <- d.fill(t.Context(), "runtime", i, func(context.Context) error {
					time.Sleep(time.Second)
					d.free.Add(-10 * mib)
					return nil
				})
			}()
		}
		if err := errors.Join(<-results, <-results, <-results); !errors.Is(err, ErrNoRoom) || d.free.Load() != 25*mib {
			t.Errorf("%v, %d bytes free", err, d.free.Load())
		}
	})
}

func TestPullThatOverflowsIsStoppedAndNotRepeatedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, i := newSmallDisk(60*mib), tenMiB(t)
		pulls := 0
		endless := func(ctx context.Context) error {
			defer d.free.Store(60 * mib)
			for pulls++; ctx.Err() == nil; time.Sleep(time.Second) {
				if d.free.Add(-mib) < 14*mib {
					t.Error("the pull goes on")
					return nil
				}
			}
			return ctx.Err()
		}
		for _, want := range []int{1, 1, 2} {
			if err := d.fill(t.Context(), "runtime", i, endless); !errors.Is(err, ErrNoRoom) || pulls != want {
				t.Errorf("%v after %d pulls, want %d", err, pulls, want)
			}
			time.Sleep(overflowPause * 2 / 3)
		}
	})
}

func TestDiskOfDirectoryThatIsNotVisible(t *testing.T) {
	dir := t.TempDir()
	want, _ := diskOf(dir)
	if got, err := diskOf(filepath.Join(dir, "containerd", "snapshots")); err != nil || got.total != want.total {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
}
