package files

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Eight nodes download a file at the same time, and the server sends it once. If the server gives
// neither ETag nor Last-Modified, nodes cannot tell versions of the file apart, so it sends the
// file to each node. Later downloads of a file without a digest cost one more copy in all.
func TestFileLeavesServerOnce(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	var specs []harness.NodeSpec
	for i := range 8 {
		specs = append(specs, harness.NodeSpec{Zone: []string{"east", "west"}[i%2], Seed: i < 2})
	}
	m, s := harness.NewFilesMesh(t, 24*harness.MiB, specs...)
	for _, row := range []struct {
		path   string
		args   []string
		copies float64
	}{
		{"/etag/a", nil, 1},
		{"/date/a", nil, 1},
		{"/whole/a", nil, 1},
		{"/chunked/a", nil, 1},
		{"/secret/a", []string{"-H", "X-Token: secret"}, 1},
		{"/plain/a", nil, 8},
		{"/etag/a", nil, 1},
		{"/etag/a", nil, 0},
	} {
		size, before := int64(len(s.Data)), m.Races(t)
		s.StartTogether(len(m.Nodes))
		n := s.Copies(func() {
			var gets []func() error
			for _, n := range m.Nodes {
				gets = append(gets, func() error { return n.GetFile(t, s, row.path, row.args...) })
			}
			harness.Concurrently(t, gets...)
		})
		t.Logf("%s: %.4f copies", row.path, n)
		lost := float64(m.Races(t).Since(before).Lost(size)) / float64(size)
		if n > row.copies*harness.MaxCopies+lost || n < row.copies {
			t.Errorf("%s: %.4f copies left the origin, want %.0f", row.path, n, row.copies)
		}
	}
	for _, n := range m.Nodes {
		if bytes.Contains([]byte(n.Output()), []byte("X-Token")) || strings.Contains(n.Output(), "secret\"") {
			t.Errorf("%s logs a request header", n.Name)
		}
	}
}

// The server gives no length for a file, and the download takes longer than a node waits for an
// idle peer. A seed or one of the nodes reads the file once, and all nodes get it, including those
// that ask later.
func TestFileWithoutLengthIsReadOnce(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m, s := harness.NewFilesMesh(t, 8*harness.MiB, harness.SeedIn("east"), harness.NodeIn("east"), harness.NodeIn("west"), harness.NodeIn("west"))
	const takes = 13 * time.Second
	s.Rate.Store(int64(len(s.Data)) / int64(takes/time.Second))
	n := s.Copies(func() {
		var gets []func() error
		for i, n := range m.Nodes[1:] {
			get := func() error { return n.GetFile(t, s, "/chunked/by-a-seed") }
			late := func() error {
				select {
				case <-s.Halfway:
				case <-time.After(harness.ClientTimeout):
				}
				return get()
			}
			gets = append(gets, []func() error{get, late}[i%2], func() error {
				return n.GetFile(t, s, "/chunked/by-a-host", "-H", "X-Token: secret")
			})
		}
		harness.Concurrently(t, gets...)
	})
	if n < 2 || n > 2*harness.MaxCopies {
		t.Errorf("the server sent %.4f copies of two files, want 1.0000 of each", n)
	}
}

// `meshd get` reports errors by its exit code, resumes a download that was interrupted, and works
// without a node.
func TestGetCommand(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m, s := harness.NewFilesMesh(t, 16*harness.MiB, harness.SeedIn("east"))
	n, dir := m.Nodes[0], t.TempDir()
	ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
	defer cancel()
	out := filepath.Join(dir, "out")
	for _, row := range []struct {
		name string
		args []string
		code int
	}{
		{"unsupported URL", []string{"ftp://a.example/b"}, 2},
		{"a directory as output and no file name in the URL", []string{"-o", dir + "/", s.URL("/")}, 2},
		{"missing", []string{"-o", out, s.URL("/missing/a")}, 3},
		{"refused", []string{"-o", out, s.URL("/secret/a")}, 4},
		{"wrong digest", []string{"-o", out, "--digest", "md5:00000000000000000000000000000000", s.URL("/etag/a")}, 5},
		{"wrong digest, checked by the node", []string{"-o", out, "--digest", "sha256:" + strings.Repeat("0", 64), s.URL("/etag/a")}, 5},
		{"too slow", []string{"-o", filepath.Join(dir, "slow"), "--limit", "1MB/s", "--timeout", "500ms", s.URL("/etag/a")}, 7},
		{"missing output directory", []string{"-o", filepath.Join(dir, "none", "out"), s.URL("/etag/a")}, 8},
	} {
		t.Run(row.name, func(t *testing.T) {
			text, err := n.GetCommand(ctx, t, row.args...).CombinedOutput()
			var exit *exec.ExitError
			if !errors.As(err, &exit) || exit.ExitCode() != row.code {
				t.Errorf("%v, want exit code %d\n%s", err, row.code, text)
			}
			if _, err := os.Stat(out); err == nil {
				t.Error("an output file was written")
			}
		})
	}

	t.Run("interrupted and resumed", func(t *testing.T) {
		for range 2 { // without a digest, a read that the node has not finished cannot be resumed
			harness.Must(t, n.GetFile(t, s, "/etag/a"))
		}
		cmd := n.GetCommand(ctx, t, "-o", out, "--limit", "2MB/s", "--json", s.URL("/etag/a")) // 8 s
		pipe, err := cmd.StdoutPipe()
		harness.Must(t, err)
		harness.Must(t, cmd.Start())
		dec := json.NewDecoder(pipe)
		for ev := (event{}); ev.Event != "progress" || ev.Done < harness.MiB; {
			harness.Must(t, dec.Decode(&ev))
		}
		harness.Must(t, cmd.Process.Signal(syscall.SIGINT))
		_, _ = io.Copy(io.Discard, pipe)
		var exit *exec.ExitError
		if err := cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 130 {
			t.Errorf("%v, want exit code 130", err)
		}
		text, err := n.GetCommand(ctx, t, "-o", out, "--json", s.URL("/etag/a")).Output()
		harness.Must(t, err)
		var first event
		harness.Must(t, json.Unmarshal(bytes.SplitN(text, []byte("\n"), 2)[0], &first))
		if first.Event != "start" || first.Done < harness.MiB || first.From != "the node" {
			t.Errorf("resumed with %+v", first)
		}
		sameFile(t, out, s.Data)
	})

	t.Run("killed", func(t *testing.T) {
		s.Rate.Store(8 * harness.MiB)
		defer s.Rate.Store(0)
		killed := filepath.Join(dir, "killed")
		args := []string{"-o", killed, "--digest", digest.FromBytes(s.Data).String(), s.URL("/etag/killed")}
		cmd := n.GetCommand(ctx, t, args...)
		harness.Must(t, cmd.Start())
		before := s.Sent.Load()
		for s.Sent.Load()-before < 4*harness.MiB {
			time.Sleep(5 * time.Millisecond)
		}
		harness.Must(t, cmd.Process.Kill())
		_ = cmd.Wait()
		if text, err := n.GetCommand(ctx, t, args...).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		sameFile(t, killed, s.Data)
		if sent := s.Sent.Load() - before; sent > int64(len(s.Data))*101/100 {
			t.Errorf("the server sent %d bytes for a file of %d: the node did not keep its part", sent, len(s.Data))
		}
	})

	t.Run("to standard output, without the mesh", func(t *testing.T) {
		text, err := n.GetCommand(ctx, t, "--alone", "-o", "-", s.URL("/date/a")).Output()
		if err != nil || !bytes.Equal(text, s.Data) {
			t.Errorf("%d bytes, %v", len(text), err)
		}
	})

	t.Run("several into a directory, without a node", func(t *testing.T) {
		into := t.TempDir()
		cmd := exec.Command(harness.Meshd(t), "get", "--admin-addr", m.Net.Host(99)+":1", "--mirror-addr", m.Net.Host(99)+":2", "-o", into,
			s.URL("/etag/one"), s.URL("/missing/two"), s.URL("/date/three"))
		text, err := cmd.CombinedOutput()
		var exit *exec.ExitError
		if !errors.As(err, &exit) || exit.ExitCode() != 3 || !bytes.Contains(text, []byte("nothing listens there")) {
			t.Errorf("%v\n%s", err, text)
		}
		sameFile(t, filepath.Join(into, "one"), s.Data)
		sameFile(t, filepath.Join(into, "three"), s.Data)
	})
}

// Each machine behind a server's name has its own ETag for the same file. Clients get the file all
// the same.
func TestServerWithSeveralETags(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "curl")
	m, s := harness.NewFilesMesh(t, harness.MiB, harness.SeedIn("east"), harness.NodeIn("east"))
	for _, n := range m.Nodes {
		if err := n.GetFile(t, s, "/etags/"+n.Name); err != nil {
			t.Error(err)
		}
		out := filepath.Join(t.TempDir(), "out")
		if _, err := harness.Run("curl", "-sS", "-f", "-o", out, "http://"+n.Mirror()+"/mesh/"+s.URL("/etags/gateway-"+n.Name)); err != nil {
			t.Error(err)
		}
		sameFile(t, out, s.Data)
	}
	out := filepath.Join(t.TempDir(), "out")
	if text, err := m.Nodes[0].GetCommand(t.Context(), t, "--alone", "-o", out, s.URL("/etags/alone")).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, text)
	}
	sameFile(t, out, s.Data)
}

// event is a line that `meshd get --json` prints.
type event struct {
	Event, From string
	Done        int64
}

func sameFile(t testing.TB, path string, want []byte) {
	t.Helper()
	got, err := os.ReadFile(path)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s: %d bytes, %v", filepath.Base(path), len(got), err)
	}
	if list, _ := filepath.Glob(path + ".*"); len(list) > 0 {
		t.Errorf("temporary files left: %v", list)
	}
}

// curl gets ranges and resumes downloads through a node's gateway. The gateway refuses servers
// that are not allowed.
func TestGatewayForCurl(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "curl")
	m, s := harness.NewFilesMesh(t, 3*harness.MiB, harness.NodeIn("east"))
	at := "http://" + m.Nodes[0].Mirror() + "/mesh/"
	out, err := harness.Run("curl", "-sS", "-f", "-r", "1000000-1000009", at+s.URL("/etag/a"))
	if err != nil || out != string(s.Data[1000000:1000010]) {
		t.Errorf("a range: %q, %v", out, err)
	}
	file := filepath.Join(t.TempDir(), "out")
	harness.Must(t, os.WriteFile(file, s.Data[:2*harness.MiB], 0o600))
	if _, err := harness.Run("curl", "-sS", "-f", "-C", "-", "-o", file, at+s.URL("/etag/a")); err != nil {
		t.Error(err)
	}
	sameFile(t, file, s.Data)
	for _, row := range []struct{ name, url string }{
		{"refused admin API", "http://" + m.Nodes[0].Admin() + "/v1/status"},
		{"refused unknown server", "http://files.example/"},
	} {
		t.Run(row.name, func(t *testing.T) {
			if out, err := harness.Run("curl", "-sS", "-o", "/dev/null", "-w", "%{http_code}", at+row.url); err != nil || out != "403" {
				t.Errorf("%s: %s, %v", row.url, out, err)
			}
		})
	}
}

// `meshd get docker://IMAGE` writes an OCI layout or archive that skopeo can read.
func TestGetImage(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "skopeo")
	m := harness.NewMesh(t, harness.SeedIn("east"))
	img := m.Registry.PushImage(t, "library/got", 61, 3*harness.MiB, 1*harness.MiB)
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
	defer cancel()
	for target, scheme := range map[string]string{"layout": "oci:", "image.tar": "oci-archive:"} {
		out := filepath.Join(dir, target)
		if text, err := m.Nodes[0].GetCommand(ctx, t, "-o", out, "docker://"+harness.RegistryHost+"/"+img.Repo+":"+img.Tag).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", target, err, text)
		}
		copied := filepath.Join(dir, target+"-copied")
		if _, err := harness.Run("skopeo", "--insecure-policy", "copy", scheme+out+":"+img.Tag, "dir:"+copied); err != nil {
			t.Fatal(err)
		}
		for _, b := range img.Blobs() {
			if err := harness.CheckFile(filepath.Join(copied, b.Digest.Hex), b.Digest); err != nil {
				t.Errorf("%s: %v", target, err)
			}
		}
		if list, _ := filepath.Glob(out + ".*"); len(list) > 0 {
			t.Errorf("temporary files left: %v", list)
		}
	}
	m.CheckCopies(t, img.Size, harness.MaxCopies)
	for _, row := range []struct {
		args []string
		code int
	}{
		{[]string{"-o", filepath.Join(dir, "none"), "docker://" + harness.RegistryHost + "/library/none:latest"}, 3},
		{[]string{"-o", filepath.Join(dir, "layout"), "docker://" + harness.RegistryHost + "/" + img.Repo + ":" + img.Tag}, 8},
		{[]string{"docker://" + harness.RegistryHost + "/" + img.Repo}, 2},
	} {
		text, err := m.Nodes[0].GetCommand(ctx, t, row.args...).CombinedOutput()
		var exit *exec.ExitError
		if !errors.As(err, &exit) || exit.ExitCode() != row.code {
			t.Errorf("%q: %v, want exit code %d\n%s", row.args, err, row.code, text)
		}
	}
}

// The name of the registry becomes a part of the path at the mirror, even if it has a port.
func TestGetImageFromRegistryWithPort(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := harness.PrepareMesh(t)
	registry := m.Registry.Proxy.Addr
	m.Flags = []string{"--registry", registry + "=" + m.Registry.URL()}
	m.Start(t, harness.SeedIn("east"))
	img := m.Registry.PushImage(t, "team/app", 62, 2*harness.MiB)
	ctx, cancel := context.WithTimeout(context.Background(), harness.ClientTimeout)
	defer cancel()
	for _, version := range []string{":" + img.Tag, "@" + img.Digest.String()} {
		out := filepath.Join(t.TempDir(), "layout")
		if text, err := m.Nodes[0].GetCommand(ctx, t, "-o", out, "docker://"+registry+"/"+img.Repo+version).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", version, err, text)
		}
		for _, b := range img.Blobs() {
			harness.Must(t, harness.CheckFile(filepath.Join(out, "blobs", "sha256", b.Digest.Hex), b.Digest))
		}
	}
	m.CheckCopies(t, img.Size, harness.MaxCopies) // the second download came from the node's cache
}
