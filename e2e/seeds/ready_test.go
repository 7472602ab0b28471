package seeds

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"golang.org/x/sys/unix"

	"github.com/meshd-project/meshd/e2e/harness"
)

// The runtimes have no mirror, and the node would answer for an hour with what a tag named before.
func TestReadyMeansThatTheRuntimeHasTheDigest(t *testing.T) {
	t.Parallel()
	for kind, start := range runtimes {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m, open := prepareMesh(t, "--tag-ttl", "1h")
			guarded := m.Registry.StartSecond(t, m.Net, harness.BasicAuthConfig(t))
			login := filepath.Join(t.TempDir(), "login")
			harness.Must(t, os.WriteFile(login, []byte(harness.User+":"+harness.Password), 0o600))
			m.Flags = append(m.Flags, "--registry", guarded.Proxy.Addr+"="+guarded.URL()+",credentials="+login)
			r := start(t, open, guarded.Proxy.Addr)
			n := startWith(t, m, r)
			web, cron, secret := open+"/web:latest", open+"/cron:latest", guarded.Proxy.Addr+"/secret:latest"
			pushed := map[string]*harness.Image{
				web:    m.Registry.PushImage(t, "web", 1, harness.MiB),
				cron:   m.Registry.PushImage(t, "cron", 2, 2*harness.MiB, harness.MiB),
				secret: m.Registry.PushImage(t, "secret", 3, harness.MiB),
			}

			t.Log("several images, which the registries send once")
			if out := mustBeReady(t, n, web, cron, secret, "--json"); strings.Count(out, "\n") != 3 || strings.Count("\n"+out, "\n{") != 3 {
				t.Errorf("want three jobs as JSON, got %s", out)
			}
			for image, img := range pushed {
				harness.Must(t, r.has(image, img.Digest))
			}
			m.CheckCopies(t, pushed[web].Size+pushed[cron].Size, harness.MaxCopies)
			if sent := guarded.Proxy.Counts().BlobBytes; float64(sent) > harness.MaxCopies*float64(pushed[secret].Size) {
				t.Errorf("the registry has sent %d bytes of the private image", sent)
			}
			if list := r.images(t); strings.Contains(list, n.Mirror()) {
				t.Errorf("names with the mirror's address are left:\n%s", list)
			}

			t.Log("a push, and the command again")
			again := m.Registry.PushImage(t, "web", 4, harness.MiB)
			mustBeReady(t, n, web)
			harness.Must(t, r.has(web, again.Digest))
			if list := r.images(t); strings.Contains(list, pushed[web].Digest.Hex) {
				t.Errorf("the replaced version is left:\n%s", list)
			}

			t.Log("a digest whose tag has moved, and one whose tag does not exist")
			wanted, other := m.Registry.PushImage(t, "app", 5, harness.MiB), m.Registry.PushImage(t, "app", 6, harness.MiB)
			mustBeReady(t, n, open+"/app:latest@"+wanted.Digest.String(), open+"/app:gone@"+wanted.Digest.String())
			harness.Must(t, r.has(open+"/app@"+wanted.Digest.String(), wanted.Digest))
			if list := r.images(t); strings.Contains(list, other.Digest.Hex) {
				t.Errorf("the runtime has what the tag names:\n%s", list)
			}

			t.Log("images that the runtime cannot unpack, or the host cannot run")
			pushLayers(t, m, "broken", runtime.GOARCH, static.NewLayer(bytes.Repeat([]byte("no archive"), 1000), types.OCIUncompressedLayer))
			wantFailure(t, n, "not unpacked: runtime at", open+"/broken")
			pushLayers(t, m, "foreign", "mips", zeros(t, "data", 1000))
			wantFailure(t, n, "skipped: the image is for linux/mips", open+"/foreign")
		})
	}
}

// The harness gives dockerd a proxy that refuses every registry with a name.
func TestDockerThatCannotReachTheRegistryGetsTheImage(t *testing.T) {
	t.Parallel()
	m, _ := prepareMesh(t)
	m.Flags = append(m.Flags, "--registry", harness.OpenHost+"="+m.Registry.URL())
	r := runtimes["docker"](t)
	n, image := startWith(t, m, r), harness.OpenHost+"/app:latest"
	var img *harness.Image
	for version := range int64(2) {
		img = m.Registry.PushImage(t, "app", version, 1000)
		mustBeReady(t, n, image)
		harness.Must(t, r.has(image, img.Digest))
	}
	out, err := r.cli("images", "--all", "--quiet", "--no-trunc")
	if ids := slices.Compact(strings.Fields(out)); err != nil || !slices.Equal(ids, []string{img.Manifest.Config.Digest.String()}) {
		t.Errorf("dockerd has %s%v", out, err)
	}
}

func TestReplacedVersionStaysWhileAContainerUsesIt(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"docker", "podman"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m, registry := prepareMesh(t)
			r := runtimes[kind](t, registry)
			n, image := startWith(t, m, r), registry+"/app:latest"
			old := m.Registry.PushImage(t, "app", 1, 1000)
			mustBeReady(t, n, image)
			_, err := r.cli("create", "--name", "user", "--network", "none", image, "/none")
			harness.Must(t, err)
			for i, used := range []bool{true, false} {
				if !used {
					_, err = r.cli("rm", "user")
					harness.Must(t, err)
				}
				m.Registry.PushImage(t, "app", int64(2+i), 1000)
				mustBeReady(t, n, image)
				if _, err := r.cli("image", "inspect", old.Manifest.Config.Digest.Hex); (err == nil) != used {
					t.Errorf("used: %v, but: %v", used, err)
				}
			}
		})
	}
}

// The hosts believe the first of them for an hour about what a tag names.
func TestAllHostsHaveThePushedImageWhenTheCommandEnds(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t, "--min-free", "0", "--tag-share", "1h", "--tag-peers", "bootstrap")
	hosts := make(map[string]*harness.Containerd)
	for i := 1; i <= 2; i++ {
		hosts[m.Net.Host(i)] = harness.StartCRI(t, m.Net.Host(i)+":65001")
	}
	m.FlagsOf = func(n *harness.Node) []string { return []string{"--runtime-socket", hosts[n.Host].Socket()} }
	m.Start(t, harness.NodeIn("east"), harness.NodeIn("east"))
	for version := range int64(2) {
		img := m.Registry.PushImage(t, "library/app", version, 1000)
		mustBeReady(t, m.Nodes[1], "app")
		for host, c := range hosts {
			out, err := harness.Run("ctr", "-a", c.Socket(), "-n", "k8s.io", "images", "ls", "name==docker.io/library/app:latest")
			if err != nil || !strings.Contains(out, img.Digest.String()) {
				t.Errorf("version %d on %s: %s%v", version, host, out, err)
			}
		}
	}
}

func TestKeptImageIsPinnedAndComesBack(t *testing.T) {
	t.Parallel()
	m, registry := prepareMesh(t)
	r := runtimes["containerd"](t, registry)
	image, img := registry+"/app:latest", m.Registry.PushImage(t, "app", 1, 1000)
	m.Registry.PushImage(t, "other", 2, 1000)
	m.Flags = append(m.Flags, "--preheat-image", image)
	n := startWith(t, m, r)
	waitForPins := func(want int) {
		t.Helper()
		n.WaitFor(t, "the pins", 2*time.Minute, func() error {
			if list := r.images(t); strings.Count(list, "io.cri-containerd.pinned=pinned") != want {
				return fmt.Errorf("want %d:\n%s", want, list)
			}
			return nil
		})
	}
	waitForPins(1)
	_, err := r.cli("images", "rm", "--sync", image)
	harness.Must(t, err)
	n.WaitFor(t, "the image", 2*time.Minute, func() error { return r.has(image, img.Digest) })
	mustBeReady(t, n, registry+"/other")
	waitForPins(2)
	_, err = n.Run(t, "preheat", "unkeep", registry+"/other")
	harness.Must(t, err)
	waitForPins(1)
}

// zeros returns a small layer with one file of this size.
func zeros(t *testing.T, file string, size int64) v1.Layer {
	t.Helper()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	harness.Must(t, w.WriteHeader(&tar.Header{Name: file, Size: size, Mode: 0o644}))
	_, err := w.Write(make([]byte, size))
	harness.Must(t, errors.Join(err, w.Close()))
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(archive.Bytes())), nil },
		tarball.WithMediaType(types.OCILayer))
	harness.Must(t, err)
	return layer
}

// The node and containerd share a disk of 100 MiB, of which 20 have to stay free.
func TestUnpackingLeavesMinFree(t *testing.T) {
	t.Parallel()
	m, registry := prepareMesh(t, "--min-free", "20%")
	var disk string
	r := startContainerd(t, func(root string) {
		harness.SmallDisk(t, root, "size=100m")
		disk, m.Dir = root, root
	}, registry)
	n := startWith(t, m, r)
	waitForFree := func(want int64) {
		t.Helper()
		n.WaitFor(t, "free space", time.Minute, func() error {
			var s unix.Statfs_t
			harness.Must(t, unix.Statfs(disk, &s))
			if free := int64(s.Bavail) * int64(s.Bsize); free < want {
				return fmt.Errorf("%d bytes", free)
			}
			return nil
		})
	}
	unkeep := func(image string) {
		t.Helper()
		_, err := n.Run(t, "preheat", "unkeep", image)
		harness.Must(t, err)
	}

	t.Log("the layer fits, but its files do not")
	pushLayers(t, m, "large", runtime.GOARCH, zeros(t, "data", 85*harness.MiB))
	wantFailure(t, n, "no room on the disk of the runtime: the image takes 85", registry+"/large")
	unkeep(registry + "/large")

	t.Log("the files would fit, but this snapshotter copies them for each layer")
	layers := []v1.Layer{zeros(t, "data", 30*harness.MiB)}
	for i := range 4 {
		layers = append(layers, zeros(t, fmt.Sprint(i), 1))
	}
	pushLayers(t, m, "deep", runtime.GOARCH, layers...)
	wantFailure(t, n, "no room on the disk of the runtime", registry+"/deep")
	wantFailure(t, n, "no room on the disk of the runtime: the image takes", registry+"/deep")
	unkeep(registry + "/deep")
	waitForFree(90 * harness.MiB)

	t.Log("the cache makes room")
	m.Registry.PushImage(t, "cached", 1, 50*harness.MiB)
	n.Preheat(t, registry+"/cached")
	img := pushLayers(t, m, "app", runtime.GOARCH, zeros(t, "app", 45*harness.MiB))
	mustBeReady(t, n, registry+"/app")
	harness.Must(t, r.has(registry+"/app:latest", img.Digest))
	waitForFree(20 * harness.MiB)
}

// The node runs without capabilities, as in its systemd unit, and the socket belongs to others.
func TestNodeSaysHowItGetsTheRightToTheSocket(t *testing.T) {
	t.Parallel()
	harness.NeedPrograms(t, "setpriv")
	m, registry := prepareMesh(t)
	r := runtimes["containerd"](t, registry)
	r.images(t) // containerd sets the socket's owner after it listens, but before it responds
	harness.Must(t, os.Chown(r.socket, 47110, 47110))
	m.Registry.PushImage(t, "app", 1, 1000)
	withGroups := func(flag string) string {
		script := filepath.Join(t.TempDir(), "meshd")
		text := fmt.Sprintf("#!/bin/sh\nexec setpriv --bounding-set=-all --inh-caps=-all %s %q \"$@\"\n", flag, harness.Meshd(t))
		// Another process writes it: a file that is open here while a test forks cannot be run.
		_, err := harness.Run("sh", "-c", `printf %s "$1" >"$0" && chmod +x "$0"`, script, text)
		harness.Must(t, err)
		return script
	}
	m.Flags = append(m.Flags, "--runtime-socket", r.socket)
	m.Start(t, harness.NodeSpec{Zone: "one", Binary: withGroups("--clear-groups")})
	n := m.Nodes[0]
	const advice = "SupplementaryGroups=47110"
	wantFailure(t, n, advice, registry+"/app")
	if out, _ := n.Run(t, "doctor"); !strings.Contains(out, advice) {
		t.Errorf("the doctor says\n%s", out)
	}
	harness.Must(t, n.Terminate(t, time.Minute))
	if !strings.Contains(n.Output(), "cannot unpack images") {
		t.Errorf("the log says\n%s", n.Output())
	}
	n.Binary = withGroups("--groups=47110")
	n.Start(t)
	mustBeReady(t, n, registry+"/app")
}

func TestOnlyDockerTakesARegistryToken(t *testing.T) {
	t.Parallel()
	for kind, start := range runtimes {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m, _ := prepareMesh(t)
			tokens := harness.StartTokenServer(t, m.Net)
			tokens.Lifetime = time.Hour
			guarded := m.Registry.StartSecond(t, m.Net, tokens.RegistryConfig())
			token, err := tokens.Sign(harness.User, []any{map[string]any{"type": "repository", "name": "team/app", "actions": []string{"pull"}}})
			harness.Must(t, err)
			registry, login := guarded.Proxy.Addr, filepath.Join(t.TempDir(), "config.json")
			harness.Must(t, os.WriteFile(login, fmt.Appendf(nil, `{"auths":{%q:{"registrytoken":%q}}}`, registry, token), 0o600))
			m.Flags = append(m.Flags, "--registry", registry+"="+guarded.URL()+",credentials="+login)
			n := startWith(t, m, start(t, registry))
			m.Registry.PushImage(t, "team/app", 1, 1000)
			if kind == "docker" {
				mustBeReady(t, n, registry+"/team/app")
			} else {
				wantFailure(t, n, "ignores registry tokens", registry+"/team/app")
			}
		})
	}
}

func TestImageIsKeptForSeveralZones(t *testing.T) {
	t.Parallel()
	m := harness.NewMesh(t, harness.NodeIn("a"), harness.NodeIn("b"), harness.NodeIn("c"))
	m.Registry.PushImage(t, "library/cuda", 1, 1000)
	n := m.Nodes[2]
	waitForList := func(want string) {
		t.Helper()
		n.WaitFor(t, "the list", time.Minute, func() error {
			out, err := n.Run(t, "preheat", "ls")
			if err == nil && !strings.Contains(strings.Join(strings.Fields(out), " "), "cuda:latest "+want+" ID") {
				err = fmt.Errorf("preheat ls shows\n%s", out)
			}
			return err
		})
	}
	n.Preheat(t, "cuda", "--keep", "--scope", "zone=a")
	n.Preheat(t, "cuda", "--keep", "--scope", "zone=b")
	wantFailure(t, n, `warning: no such node: no node of zone "bb"`, "cuda", "--scope", "zone=bb")
	waitForList("2 2 0 0 0 zone=a, zone=b, zone=bb")
	for _, zone := range []string{"zone=bb", "zone=a"} {
		_, err := n.Run(t, "preheat", "unkeep", "cuda", "--scope", zone)
		harness.Must(t, err)
	}
	waitForList("1 1 0 0 0 zone=b")
}

func TestRegistryThatHangsHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	m, registry := prepareMesh(t)
	hangs := harness.StartProxy(t, m.Net.Host(205)+":5000", "http://"+m.Registry.Addr)
	m.Flags = append(m.Flags, "--registry", hangs.Addr+"=http://"+hangs.Addr)
	r := runtimes["containerd"](t, registry, hangs.Addr)
	n := startWith(t, m, r)
	img := m.Registry.PushImage(t, "app", 1, 1000)
	m.Registry.PushImage(t, "slow", 2, 2*harness.MiB)

	t.Log("it answers, but hardly sends a layer")
	hangs.SetBehaviour(harness.Behaviour{Rate: 1000})
	_, err := n.Run(t, "preheat", hangs.Addr+"/slow", "--unpack", "--keep")
	harness.Must(t, err)
	if _, err := makeReady(t, n, hangs.Addr+"/slow", "--timeout", "2s"); err == nil {
		t.Error("--timeout is ignored")
	}

	t.Log("it does not answer, and comes first in the command")
	hangs.SetBehaviour(harness.Behaviour{Hang: true})
	cmd := n.Command(t.Context(), t, "preheat", hangs.Addr+"/other", registry+"/app", "--unpack", "--keep", "--wait")
	harness.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	n.WaitFor(t, "the other image", time.Minute, func() error { return r.has(registry+"/app:latest", img.Digest) })
}
