package lab

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/meshd-project/meshd/netsim/spec"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// NewImage returns the image of a scenario, with layers that take as long to unpack as real ones:
// they have many files, which gzip compresses to a third. The same scenario gives the same image.
func NewImage(s *spec.Scenario) (v1.Image, error) {
	var sizes []int
	for _, l := range s.Layers {
		for range l.Count {
			sizes = append(sizes, int(l.Size))
		}
	}
	layers := make([]v1.Layer, len(sizes))
	var g sync.WaitGroup
	for i, size := range sizes {
		g.Go(func() { layers[i] = newLayer(fmt.Sprintf("layer-%d-%d", s.Seed, i), size) })
	}
	g.Wait()
	return testbed.NewImage(runtime.GOARCH, "", layers...)
}

const (
	tarBlock    = 512
	filesPerDir = 10
	headerRoom  = 300 // enough for a compressed tar header and the end of the archive
)

// newLayer returns a layer with files below the directory root. It is slightly smaller than size,
// so that it has as many pieces as in the simulator. A gzip stream may consist of many members, so
// the layer is put together from contents that were compressed only once.
func newLayer(root string, size int) v1.Layer {
	blob := make([]byte, 0, size)
	diffID := sha256.New()
	add := func(m member) {
		blob = append(blob, m.packed...)
		diffID.Write(m.plain)
	}
	zip, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	addHeader := func(name string, size int) {
		var b bytes.Buffer
		_ = tar.NewWriter(&b).WriteHeader(&tar.Header{Name: name, Size: int64(size), Mode: 0o755})
		add(newMember(zip, b.Bytes()))
	}
	addHeader(root+"/", 0)
	files := fileContents()
	for i := 0; size-len(blob) > 2*tarBlock; i++ {
		file := files[i%len(files)]
		if len(blob)+len(file.packed)+headerRoom <= size {
			addHeader(fmt.Sprintf("%s/%d/%d", root, i/filesPerDir, i), len(file.plain))
			add(file)
		}
	}
	add(newMember(zip, make([]byte, 2*tarBlock)))
	return gzipLayer{static.NewLayer(blob, types.OCILayer), hex.EncodeToString(diffID.Sum(nil))}
}

// gzipLayer is a layer that can be pushed without being decompressed.
type gzipLayer struct {
	v1.Layer
	diffID string
}

func (l gzipLayer) DiffID() (v1.Hash, error) { return v1.NewHash("sha256:" + l.diffID) }

// member is a part of a gzip stream.
type member struct{ plain, packed []byte }

func newMember(zip *gzip.Writer, plain []byte) member {
	var packed bytes.Buffer // writes to it cannot fail
	zip.Reset(&packed)
	_, _ = zip.Write(plain)
	_ = zip.Close()
	return member{plain, packed.Bytes()}
}

// fileContents returns files of 512 bytes to 256 KiB, most of them small. They consist of random
// words, of which a few are frequent, and they fill whole tar blocks.
var fileContents = sync.OnceValue(func() []member {
	r := rand.New(rand.NewPCG(1, 1))
	words := make([][]byte, 1<<14)
	for i := range words {
		for range 2 + r.IntN(10) {
			words[i] = append(words[i], byte(' '+r.IntN(64)))
		}
	}
	frequent := rand.NewZipf(r, 1.25, 2, uint64(len(words)-1))
	zip := gzip.NewWriter(nil)
	files := make([]member, 64)
	for i := range files {
		size := tarBlock * int(math.Pow(512, float64(i)/float64(len(files))))
		var text []byte
		for len(text) < size {
			text = append(text, words[frequent.Uint64()]...)
		}
		files[i] = newMember(zip, text[:size])
	}
	return files
})
