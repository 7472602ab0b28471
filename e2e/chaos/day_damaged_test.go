//go:build linux

package chaos

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/exchange/swarm"
)

// Names under which a day counts the episodes with the bad peer, and those in which it sent bytes.
const (
	damagedEpisodes = "episodes with the damaged peer"
	damagedReads    = "episodes with reads from the damaged peer"
)

// bait is a layer or file that only the bad peer has, with a flipped bit.
type bait struct {
	content
	whole  order // by which the bad peer gets it
	victim order // asks for the flipped bit
}

// flipAt is the offset of the flipped bit. It is early in a piece, and aroundFlip ends long before
// that piece does.
const flipAt = swarm.MinPieceSize + 500

var aroundFlip = span{swarm.MinPieceSize, 50_000}

// beginDamaged lets each host read from a peer that is slow and has flipped bits on its disk. The
// registry is even slower, so that they prefer the peer.
func beginDamaged(e *episode) {
	g := oneOf(e.rng, e.registries[:])
	baits := e.newBaits(g)
	var laid sync.WaitGroup
	for _, b := range baits {
		laid.Go(func() { e.lay(b) })
	}
	laid.Wait()

	e.beginOutage(&g.origin, &outage{symptom: trickles, rate: 100_000, only: e.hit.prefix})
	e.counts.add(damagedEpisodes)
	before, _ := e.bad.TryStatus() // checkNodes reports a node that has ended
	var tries []<-chan error
	for i, n := range shuffled(e.rng, e.hosts) {
		tries = append(tries, e.addVictim(n, baits[i].victim))
	}
	<-tries[0] // the others end while the bystanders pull, or after the fault
	if after, _ := e.bad.TryStatus(); after.BytesOut.Network() > before.BytesOut.Network() {
		e.counts.add(damagedReads)
	}
}

// newBaits returns a bait for each host: one for a range of a layer, and two of other kinds.
func (e *episode) newBaits(g *registry) []bait {
	ofLayer := func(spans ...span) bait {
		img := e.hit.image(g, e.hit.size())
		b := bait{img.layers[0].content, imageOrder(img), imageOrder(img)}
		if len(spans) > 0 {
			b.victim = rangeOrder(img, spans...)
		}
		return b
	}
	file, model := e.hit.content(e.hit.size()), e.hit.model()
	url := g.addFile(file)
	others := shuffled(e.rng, []bait{
		ofLayer(),
		ofLayer(span{flipAt - 10, 20}, span{flipAt + 1000, 1000}),
		{file, fileOrder(url, file), fileOrder(url, file, aroundFlip)},
		{model, modelOrder(model), modelOrder(model, aroundFlip)},
	})
	return append([]bait{ofLayer(aroundFlip)}, others[:len(e.hosts)-1]...)
}

// lay brings a bait to the bad peer, damages it there, and removes the seed's good copy.
func (e *episode) lay(b bait) {
	for range 2 { // the second read confirms a file
		if err := e.try(e.bad, b.whole, patience); err != nil {
			e.errorf("a pull failed before the fault: %v", err)
			return
		}
	}
	var path string
	e.await("the file of "+b.name+" at the bad peer", func() bool {
		path = storedFile(e.bad, b.content)
		return path != ""
	})
	if err := flipBit(path, flipAt, func() error { return e.try(e.bad, b.whole, patience) }); err != nil {
		e.errorf("damage %s: %v", b.name, err)
	}
	name := filepath.Base(filepath.Dir(path)) + ":" + filepath.Base(path)
	e.await("the seed to remove "+b.name, func() bool { return removeBlob(e.seedNode, name) })
}

// storedFile returns the path of the complete blob with this content on a node's disk, or "".
func storedFile(n *harness.Node, c content) string {
	paths, _ := filepath.Glob(filepath.Join(n.Dir, "blobs", "blobs", "*", "*")) // the pattern is valid
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || info.Size() != c.size {
			continue
		}
		if data, _ := os.ReadFile(path); bytes.Equal(data, c.bytes(c.whole())) {
			return path
		}
	}
	return ""
}

// flipBit changes one bit of a file and leaves no trace, as bad memory does. Only the first write to a
// mapped page changes the file's times. After that write, check has the node hash the file, so that
// the node trusts it when the bit flips.
func flipBit(path string, off int, check func() error) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	pages, err := unix.Mmap(int(f.Fd()), 0, off+1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Munmap(pages) }()
	for right := pages[off]; ; { // again if the kernel has written the page out meanwhile
		pages[off] = right
		before, err := f.Stat()
		if err = errors.Join(err, check()); err != nil {
			return err
		}
		pages[off] = right ^ 1
		if after, err := f.Stat(); err != nil || after.ModTime().Equal(before.ModTime()) {
			return err
		}
	}
}
