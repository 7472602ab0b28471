package exchange

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
)

// seals implements Config.Seal for all nodes of a test. It accepts the first root that any node
// gives for a file, and returns ErrSealed for every other root of that file.
type seals struct {
	mu    sync.Mutex
	roots map[digest.Digest]store.Hash
	asked int
}

func (s *seals) seal(_ context.Context, p *store.Partial) error {
	file := p.Digest()
	root, err := p.Root()
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	if first, ok := s.roots[file]; ok && first != root {
		return ErrSealed
	}
	if s.roots == nil {
		s.roots = make(map[digest.Digest]store.Hash)
	}
	s.roots[file] = root
	return nil
}

// fileWant returns the request with which a node asks for a file. Each node has its own name for the
// file's origin.
func fileWant(name digest.Digest, size int64, node string) fetch.Request {
	return fetch.Request{
		Digest: name, Kind: fetch.File, Size: size, From: fetch.Mesh,
		Ref: oci.Ref{Registry: testRef.Registry, Repository: node},
	}
}

// If several nodes want a file, the origin sends it only once. A request without File cannot open it.
func TestFile(t *testing.T) {
	data, _ := content(40<<20, 51)
	name := store.File([]byte("v1"))
	o := newOrigin()
	o.blobs[name] = data
	agreed := &seals{}
	edit := func(c *Config) { c.Seal = agreed.seal }
	nodes := []*node{
		startNode(t, nodeConfig{origin: o, edit: edit}), startNode(t, nodeConfig{origin: o, edit: edit}),
		startNode(t, nodeConfig{origin: o, edit: edit}),
	}
	mesh(t, nodes...)
	began := time.Now()
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() { n.mustPull(fileWant(name, int64(len(data)), string(rune('a'+i))), data) })
	}
	wg.Wait()
	if o.sentWithoutRaces(t, len(data), began, nodes...) != len(data) {
		t.Errorf("%s copies from the origin", copies(o, data))
	}
	if agreed.asked != len(nodes) {
		t.Errorf("%d of %d nodes checked the seal", agreed.asked, len(nodes))
	}
	for _, n := range nodes {
		if _, err := n.Open(t.Context(), want(name, -1)); !errors.Is(err, ErrInvalidDigest) {
			t.Errorf("a want without File: %v", err)
		}
		if _, ok := n.Stat(testRepository, name); ok {
			t.Error("Stat returns the size of a file")
		}
	}
}

// If other nodes have other bytes under a file's name, readers fail and nothing stays on disk.
func TestFileWithOtherSeal(t *testing.T) {
	for _, size := range []int{1000, 3 << 20} {
		data, _ := content(size, 52)
		name := store.File([]byte("v1"))
		o := newOrigin()
		o.blobs[name] = data
		agreed := &seals{roots: map[digest.Digest]store.Hash{name: {1}}}
		n := startNode(t, nodeConfig{origin: o, edit: func(c *Config) { c.Seal = agreed.seal }})
		got, err := n.pull(fileWant(name, int64(size), "a"))
		if !errors.Is(err, ErrSealed) || len(got) == size {
			t.Errorf("%d of %d bytes, %v", len(got), size, err)
		}
		testkit.Eventually(t, "the blob to leave the disk", func() bool {
			info, err := n.st.Stat(name)
			return err != nil || info.Have == 0
		})
	}
}

// Only nodes whose clients want a private file read it from the origin, and no seed does.
func TestPrivateFile(t *testing.T) {
	data, _ := content(3<<20, 53)
	name := store.File([]byte("v1"))
	o := newOrigin()
	o.blobs[name] = data
	none := newOrigin()
	seed := startNode(t, nodeConfig{origin: none, seed: true})
	n := startNode(t, nodeConfig{origin: o})
	mesh(t, seed, n)
	w := fileWant(name, int64(len(data)), "a")
	w.From &^= fetch.Seeds
	n.mustPull(w, data)
	if none.requests.Load() != 0 {
		t.Error("the seed was asked")
	}
}
