//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// damageClasses are the kinds of files in a data directory that may be damaged without harm,
// because the node checks what it reads there. Identity and keys are not among them: a node must
// not start without them.
var damageClasses = []struct {
	name  string
	match func(path string) bool
}{
	{"complete blob", func(p string) bool { return strings.Contains(p, "/blobs/blobs/") && !strings.HasSuffix(p, ".meta") }},
	{"sidecar", func(p string) bool { return strings.HasSuffix(p, ".meta") }},
	{"partial", func(p string) bool {
		return strings.Contains(p, "/blobs/partial/") && !strings.HasSuffix(p, ".journal")
	}},
	{"journal", func(p string) bool { return strings.HasSuffix(p, ".journal") }},
	{"small file", func(p string) bool { return slices.Contains([]string{"tags", "peers", "zone"}, filepath.Base(p)) }},
}

// damage damages files in the data directory dir, at most one of each class in damageClasses. It
// returns a description of what it did. pick is the seed of its random choices.
func damage(dir string, pick uint64) (string, error) {
	rng := rand.New(rand.NewPCG(pick, 2))
	var files []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			files = append(files, path)
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a node that was killed early has no files
		return "", err
	}
	slices.Sort(files)
	var done []string
	for _, class := range damageClasses {
		var of []string
		for _, f := range files {
			if class.match(f) {
				of = append(of, f)
			}
		}
		if len(of) == 0 || rng.IntN(4) == 0 {
			continue
		}
		how, err := damageFile(of[rng.IntN(len(of))], rng)
		if err != nil {
			return "", fmt.Errorf("damage a %s: %w", class.name, err)
		}
		done = append(done, class.name+" "+how)
	}
	return strings.Join(done, ", "), nil
}

// damageFile damages or removes a file and describes how. It writes a new file in place of the old
// one, because the kernel may still be sending pages of the old one to a client. Half of the
// damages keep size and modification time, like bit rot.
func damageFile(path string, rng *rand.Rand) (how string, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	rots := false
	switch n := rng.IntN(8); {
	case n < 4 && len(data) > 0:
		how, rots = "with flipped bits", true
		for range 1 + rng.IntN(3) {
			data[rng.IntN(len(data))] ^= byte(1 + rng.IntN(255))
		}
	case n == 4 && len(data) > 0:
		how, data = "truncated", data[:rng.IntN(len(data))]
	case n == 5:
		how, data = "emptied", nil
	case n == 6:
		return "removed", os.Remove(path)
	default:
		how = "with random bytes at its end"
		data = data[:max(0, len(data)-100)]
		for range 1 + rng.IntN(300) {
			data = append(data, byte(rng.Uint32()))
		}
	}
	if err := errors.Join(os.Remove(path), os.WriteFile(path, data, info.Mode())); err != nil {
		return "", err
	}
	if rots {
		err = os.Chtimes(path, info.ModTime(), info.ModTime())
	}
	return how, err
}

// rotEvery is how often rot looks for new files. A blob may arrive within a few milliseconds.
const rotEvery = 5 * time.Millisecond

// rot damages the file of each blob that arrives in the data directory dir once, until stop is called.
// stop returns how many files these were. pick is the seed of the random choices.
func rot(dir string, pick uint64) (stop func() int) {
	stopped, count := make(chan struct{}), make(chan int)
	go func() {
		rng, damaged := rand.New(rand.NewPCG(pick, 3)), map[string]bool{}
		for {
			journals, _ := filepath.Glob(filepath.Join(dir, "blobs", "partial", "*", "*.journal"))
			for _, journal := range journals {
				if path := strings.TrimSuffix(journal, ".journal"); !damaged[path] && rotFile(path, rng) {
					damaged[path] = true
				}
			}
			select {
			case <-time.After(rotEvery):
			case <-stopped:
				count <- len(damaged)
				return
			}
		}
	}()
	return func() int { close(stopped); return <-count }
}

// rotFile changes a byte of an arriving file in place, or cuts the file off there. It returns false if
// the file is gone, or if it has found no byte that has arrived. Those that have not are zero.
func rotFile(path string, rng *rand.Rand) bool {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return false
	}
	at, b := rng.Int64N(info.Size()), make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil || b[0] == 0 {
		return false
	}
	if rng.IntN(8) == 0 {
		return f.Truncate(at) == nil
	}
	_, err = f.WriteAt([]byte{^b[0]}, at)
	return err == nil
}
