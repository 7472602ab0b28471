//go:build linux

package lazy

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

const dataFiles, dataSize = 16, harness.MiB

// shellImage has a shell, sha256sum, and the random files /data/a, /data/b and so on.
func shellImage(t *testing.T) files {
	f, random := files{}, rand.NewChaCha8([32]byte{})
	f.addProgram(t, "/bin/sh")
	f.addProgram(t, "/usr/bin/sha256sum")
	for i := range dataFiles {
		data := make([]byte, dataSize)
		_, _ = random.Read(data) // never fails
		f[dataPath(rune('a'+i))] = data
	}
	return f
}

func dataPath(name rune) string { return "/data/" + string(name) }

// shell is a container of shellImage.
type shell struct {
	container
	files files
}

// startReading has the shell read the data files with these names. check waits for the result.
func (s shell) startReading(t *testing.T, names string) (check func()) {
	t.Helper()
	for _, name := range names {
		_, err := fmt.Fprintln(s.in, "sha256sum", dataPath(name))
		harness.Must(t, err)
	}
	return func() {
		t.Helper()
		for _, name := range names {
			s.expect(t, fmt.Sprintf("%x", sha256.Sum256(s.files[dataPath(name)])))
		}
	}
}

func (s shell) read(t *testing.T, names string) {
	t.Helper()
	s.startReading(t, names)()
}

// dropConnections listens in a stopped node's place, and closes this many connections.
func dropConnections(t *testing.T, n *harness.Node, count int) {
	t.Helper()
	l, err := net.Listen("tcp", n.Mirror())
	harness.Must(t, err)
	defer l.Close()
	harness.Must(t, l.(*net.TCPListener).SetDeadline(time.Now().Add(time.Minute)))
	for range count {
		conn, err := l.Accept()
		harness.Must(t, err)
		conn.Close()
	}
}

// TestContainersKeepTheirFiles: containers on two hosts read each other's files while the registry
// fails and meshd restarts. No container reads a file twice, so no cache but meshd's can serve it.
func TestContainersKeepTheirFiles(t *testing.T) {
	if !isolated(t) {
		return
	}
	m, image := harness.NewMesh(t, harness.NodeIn("one"), harness.NodeIn("one")), shellImage(t)
	registry, size := m.Registry.Proxy, image.push(t, m.Registry, "team/app")
	start := func(n *harness.Node) shell {
		h := startHost(t, n.Mirror(), noBackgroundFetch+recipe(t, harness.RegistryHost, n.Mirror()), "")
		return shell{h.run(t, harness.RegistryHost+"/team/app:latest", nil, "/bin/sh"), image}
	}
	first := start(m.Nodes[0])
	first.read(t, "abc")
	sent := registry.Counts().BlobBytes
	second := start(m.Nodes[1])
	second.read(t, "a")
	if more := registry.Counts().BlobBytes - sent; sent > size*2/3 || more > 0 {
		t.Errorf("of a layer of %d bytes the registry sent %d for the first host, and %d for the second", size, sent, more)
	}
	second.read(t, "hjln")

	registry.SetBehaviour(harness.Behaviour{Status: http.StatusServiceUnavailable})
	first.read(t, "h")

	registry.SetBehaviour(harness.Behaviour{Hang: true})
	harness.Must(t, m.Nodes[0].Terminate(t, time.Minute))
	check := first.startReading(t, "j")
	dropConnections(t, m.Nodes[0], 7) // by default the snapshotter gives up after 6
	m.Nodes[0].Start(t)
	check()
	first.read(t, "ln")
	second.read(t, "bc") // the first node has kept these over its restart
}

// TestPrivateImage: with a login for the mirror, the snapshotter reads a private image through
// meshd. With one for the registry alone it passes meshd by, and doctor says so.
func TestPrivateImage(t *testing.T) {
	if !isolated(t) {
		return
	}
	m, _ := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"}, harness.NodeIn("one"), harness.NodeIn("one"))
	image := shellImage(t)
	image.push(t, m.Registry, "team/app")
	run := func(n *harness.Node, config, loginAt string) {
		h := startHost(t, n.Mirror(), noBackgroundFetch+recipe(t, harness.GuardedHost, n.Mirror())+config, loginAt)
		shell{h.run(t, harness.GuardedHost+"/team/app:latest", []string{harness.User, harness.Password}, "/bin/sh"), image}.read(t, "a")
	}
	bypassed := func(n *harness.Node) error {
		if out, _ := n.Run(t, "doctor"); !strings.Contains(out, "a snapshotter bypasses meshd to read them") {
			return errors.New(out)
		}
		return nil
	}
	run(m.Nodes[0], "", m.Nodes[0].Mirror()) // the registry's name cannot be resolved
	registry := m.Guarded.Proxy.Addr
	run(m.Nodes[1], fmt.Sprintf("[[resolver.host.%q.mirrors]]\nhost = %q\n", harness.GuardedHost, registry), registry)
	m.Nodes[1].WaitFor(t, "a warning of doctor", time.Minute, func() error { return bypassed(m.Nodes[1]) })
	if bypassed(m.Nodes[0]) == nil {
		t.Error("doctor warns although the layer came through meshd")
	}
}
