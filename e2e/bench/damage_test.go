//go:build linux

package bench

import (
	"crypto/sha256"
	"io"
	"net/http"
	"os"
	"path"
	"testing"

	"github.com/opencontainers/go-digest"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/e2e/table"
	"github.com/meshd-project/meshd/e2e/testkit"
)

// damagedSize is large enough that sockets cannot hold the blob up to its damaged byte.
const damagedSize = 48 * harness.MiB

// damageCases flip a bit of a blob's file at different moments. Node a has the blob, and node b does
// not. Each case reports whether a response has ended cleanly with wrong bytes.
var damageCases = []struct {
	name  string
	wrong func(v victim, a, b *harness.Node) bool
}{
	{"before the first read", func(v victim, a, _ *harness.Node) bool {
		v.flipper(a)()
		return v.readsWrong(a, nil)
	}},
	{"between two reads", func(v victim, a, _ *harness.Node) bool {
		v.flipperAfterRead(a)()
		return v.readsWrong(a, nil)
	}},
	{"during a read", func(v victim, a, _ *harness.Node) bool { return v.readsWrong(a, v.flipperAfterRead(a)) }},
	{"at the sender", func(v victim, a, b *harness.Node) bool {
		v.flipperAfterRead(a)()
		return v.readsWrong(b, nil)
	}},
	{"behind a slow client of a pull", func(v victim, _, b *harness.Node) bool {
		return v.readsWrong(b, func() { v.flipper(b)() })
	}},
	{"while the node is down", func(v victim, a, _ *harness.Node) bool {
		flip := v.flipper(a)
		a.Kill()
		flip()
		a.Start(v.t)
		return v.readsWrong(a, nil)
	}},
}

func TestSilentDamageReachesNoClient(t *testing.T) {
	if wrong := wrongAfterDamage(t, ""); len(wrong) > 0 {
		t.Errorf("complete responses with wrong bytes: %q", wrong)
	}
}

// BenchmarkDamage puts the result of damageCases beside the cost of the checks.
func BenchmarkDamage(b *testing.B) {
	row := table.Row{What: "damage on disk that reaches no client", Unit: "of 6 cases", Goal: table.Goal{AtLeast: 6}}
	inTurns(b, []table.Row{row}, func(program string, f figures) {
		f.note(row.What, float64(len(damageCases)-len(wrongAfterDamage(b, program))))
	})
}

// wrongAfterDamage returns the damageCases that a program fails.
func wrongAfterDamage(t testing.TB, program string) (wrong []string) {
	n, blobs := harness.NewNetwork(t), make([]*stamped, len(damageCases))
	for i := range blobs {
		blobs[i] = newStamped(damagedSize)
	}
	paths := serveAllStamped(t, n.Host(200)+":5000", blobs)
	nodes, stop := startMesh(t, &harness.Mesh{Net: n}, 2, program)
	defer stop()
	for i, c := range damageCases {
		v := victim{t, paths[i]}
		v.mustRead(nodes[0])
		if c.wrong(v, nodes[0], nodes[1]) {
			wrong = append(wrong, c.name)
		} else {
			v.mustRead(nodes[1])
		}
	}
	return wrong
}

// victim is a blob to be damaged, and its path at the registry.
type victim struct {
	t    testing.TB
	path string
}

func (v victim) digest() digest.Digest { return digest.Digest(path.Base(v.path)) }

// flipper returns a function that flips a bit in a node's file. It writes through a mapping whose page
// is dirty already, so the times of the file stay the same, as with a faulty disk.
func (v victim) flipper(n *harness.Node) (flip func()) {
	var f *os.File
	testkit.Eventually(v.t, "the blob to be stored", func() bool {
		f, _ = os.OpenFile(n.BlobFile(v.digest()), os.O_RDWR, 0)
		return f != nil
	})
	defer f.Close()
	pages, err := unix.Mmap(int(f.Fd()), 0, damagedSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	harness.Must(v.t, err)
	const at = damagedSize * 5 / 8
	_, err = f.ReadAt(pages[at:at+1], at) // makes the page dirty
	harness.Must(v.t, err)
	return func() {
		pages[at] ^= 1
		harness.Must(v.t, unix.Munmap(pages))
	}
}

// flipperAfterRead is flipper for a file that the node has just read and found right.
func (v victim) flipperAfterRead(n *harness.Node) (flip func()) {
	flip = v.flipper(n)
	v.mustRead(n)
	return flip
}

func (v victim) mustRead(n *harness.Node) {
	if got, err := v.read(n, nil); err != nil || got != v.digest() {
		v.t.Fatalf("%s has the digest %s: %v", v.path, got, err)
	}
}

func (v victim) readsWrong(n *harness.Node, meanwhile func()) bool {
	got, err := v.read(n, meanwhile)
	return err == nil && got != v.digest()
}

// read returns the digest of a node's response. It calls meanwhile, if any, after the header.
func (v victim) read(n *harness.Node, meanwhile func()) (digest.Digest, error) {
	resp, err := http.Get("http://" + n.Mirror() + v.path)
	harness.Must(v.t, err)
	defer resp.Body.Close()
	if meanwhile != nil {
		meanwhile()
	}
	h := sha256.New()
	_, err = io.Copy(h, resp.Body)
	return digest.NewDigest(digest.SHA256, h), err
}
