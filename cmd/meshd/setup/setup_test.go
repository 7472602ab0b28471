package setup

import (
	"bytes"
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/rogpeppe/go-internal/diff"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
)

var testDefaults = kong.Vars{"admin_addr": "127.0.0.1:65002", "data_dir": "/var/lib/meshd"}

// withMirrorAddr adds that flag if it is missing, so that no test looks for this machine's node.
func withMirrorAddr(args []string) []string {
	needsNoAddress := len(args) > 0 && (args[0] == "registry" || args[0] == "certificates")
	if slices.Contains(args, "--mirror-addr") || needsNoAddress {
		return args
	}
	return append(slices.Clone(args), "--mirror-addr", onLoopback)
}

// setUp runs a command line of `meshd setup` with a root directory, and returns the output.
func setUp(t testing.TB, root string, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	parser, err := kong.New(&Command{}, testDefaults,
		kong.BindTo(context.Background(), (*context.Context)(nil)), kong.Bind(cli.Streams{Out: &out, Err: &out}))
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := parser.Parse(append(withMirrorAddr(args), "--root", root))
	if err != nil {
		t.Fatal(err)
	}
	err = parsed.Run()
	return out.String(), err
}

// tree has the content of files by path.
type tree map[string]string

func (want tree) check(t *testing.T, when, root string) {
	t.Helper()
	got := tree{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || strings.HasSuffix(path, backupSuffix) && when != "after undo" {
			return err
		}
		data, err := os.ReadFile(path)
		rel, _ := filepath.Rel(root, path)
		got[rel] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if maps.Equal(got, want) {
		return
	}
	for path := range want {
		if d := diff.Diff("want", []byte(want[path]), "got", []byte(got[path])); d != nil {
			t.Errorf("%s: %s\n%s", when, path, d)
		}
		delete(got, path)
	}
	if len(got) > 0 {
		t.Errorf("%s: there are also %v", when, got)
	}
}

func (files tree) write(t *testing.T, root string) {
	t.Helper()
	for path, data := range files {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(data), 0o640); err != nil {
			t.Fatal(err)
		}
	}
}

// story is a test in testdata. The archive has the command line (args), the files before it (in/)
// and after it (out/), and lines of its output (says) or its error. It may have files that
// somebody edits afterwards (edited/), and what --undo makes of them (undone/).
type story struct {
	args                    []string
	in, out, edited, undone tree
	says, err               string
}

func readStory(t *testing.T, path string) story {
	t.Helper()
	ar, err := txtar.ParseFile(path)
	if err != nil {
		t.Fatal(err)
	}
	s := story{in: tree{}, out: tree{}, edited: tree{}, undone: tree{}}
	trees := map[string]tree{"in": s.in, "out": s.out, "edited": s.edited, "undone": s.undone}
	for _, f := range ar.Files {
		data := string(f.Data)
		switch top, rest, nested := strings.Cut(f.Name, "/"); {
		case nested && trees[top] != nil:
			trees[top][rest] = data
		case f.Name == "args":
			s.args = strings.Fields(data)
		case f.Name == "says":
			s.says = data
		case f.Name == "error":
			s.err = strings.TrimSpace(data)
		default:
			t.Fatalf("%s: unknown file %s", path, f.Name)
		}
	}
	return s
}

func TestStories(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatal(err, "no stories")
	}
	for _, path := range files {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txtar"), func(t *testing.T) {
			s := readStory(t, path)
			root := t.TempDir()
			s.in.write(t, root)
			if s.err != "" {
				s.fails(t, root)
				return
			}
			s.succeeds(t, root)
		})
	}
}

// fails is for a story with an error: it checks that setup ends with that error and changes no
// file.
func (s story) fails(t *testing.T, root string) {
	if _, err := setUp(t, root, s.args...); err == nil || !strings.Contains(err.Error(), s.err) {
		t.Errorf("got %v, want %q", err, s.err)
	}
	s.in.check(t, "after undo", root) // backups count too
}

// succeeds is for a story without an error: it checks the files after setup, after a second setup
// and after undo. Setup and undo are first run with --dry-run.
func (s story) succeeds(t *testing.T, root string) {
	run := func(more ...string) string {
		t.Helper()
		said, err := setUp(t, root, append(s.args, more...)...)
		if err != nil {
			t.Fatal(err)
		}
		return said
	}
	run("--dry-run")
	s.in.check(t, "after undo", root)
	said := run()
	for line := range strings.Lines(s.says) {
		if !strings.Contains(said, strings.TrimSpace(line)) {
			t.Errorf("the output lacks %q:\n%s", line, said)
		}
	}
	s.out.check(t, "after setup", root)
	if said := run(); !strings.HasSuffix(said, "nothing to change\n") {
		t.Errorf("the output of the second run is\n%s", said)
	}
	s.out.check(t, "after the second setup", root)
	run("--undo", "--dry-run")
	s.out.check(t, "after undo --dry-run", root)
	if len(s.edited) == 0 {
		run("--undo")
		s.in.check(t, "after undo", root)
		return
	}
	s.edited.write(t, root)
	run("--undo")
	want := maps.Clone(s.in)
	maps.Copy(want, s.undone)
	want.check(t, "after undo", root)
}

// After setup, the changed file and its backup have the mode and owner of the old file. If the
// file was a symbolic link, it still is one.
func TestModeAndLinksArePreserved(t *testing.T) {
	root := t.TempDir()
	tree{"srv/docker.json": "{}\n"}.write(t, root)
	real := filepath.Join(root, "srv/docker.json")
	link := filepath.Join(root, "etc/docker/daemon.json")
	for _, err := range []error{
		os.Chmod(real, 0o600), os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink("../../srv/docker.json", link),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if os.Getuid() == 0 {
		if err := os.Chown(real, 12, 34); err != nil {
			t.Fatal(err)
		}
	}
	before, err := os.Stat(real)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := setUp(t, root, "docker"); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Lstat(link); err != nil || info.Mode()&fs.ModeSymlink == 0 {
		t.Errorf("the link is gone: %v, %v", info, err)
	}
	for _, path := range []string{real, link + backupSuffix} {
		after, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if after.Mode() != before.Mode() || owner(after) != owner(before) {
			t.Errorf("%s: %v %v, want %v %v", path, after.Mode(), owner(after), before.Mode(), owner(before))
		}
	}
}

func TestInvalidMirrorAddr(t *testing.T) {
	for _, args := range [][]string{
		{"docker", "--mirror-addr", "127.0.0.1"},
		{"docker", "--mirror-addr", "127.0.0.1:"},
	} {
		if _, err := setUp(t, t.TempDir(), args...); err == nil || !strings.Contains(err.Error(), "is not HOST:PORT") {
			t.Errorf("%v: %v", args, err)
		}
	}
}

// The diff that setup prints has no passwords and tokens of the lines around the change.
func TestDiffHidesSecrets(t *testing.T) {
	root := t.TempDir()
	tree{
		"etc/docker/daemon.json": `{
  "proxies": {"https-proxy": "http://me:geheim@proxy.example:3128"},
  "log-opts": {"splunk-token": "geheim", "tag": "open"}
}
`,
		"etc/containerd/config.toml": `version = 2
[plugins."io.containerd.grpc.v1.cri".registry]
  config_path = "/etc/containerd/certs.d"
`,
		"etc/containerd/certs.d/_default/hosts.toml": `[host."https://me:geheim@old.example"]
[host."https://old.example".header]
  authorization = ["Basic geheim"]
`,
	}.write(t, root)
	for _, client := range []string{"docker", "containerd"} {
		said, err := setUp(t, root, client)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(said, "geheim") || !strings.Contains(said, "...") || !strings.Contains(said, "127.0.0.1:16") {
			t.Errorf("output for %s:\n%s", client, said)
		}
	}
	data, err := os.ReadFile(filepath.Join(root, "etc/docker/daemon.json"))
	if err != nil || !strings.Contains(string(data), "me:geheim@") || !strings.Contains(string(data), `"tag": "open"`) {
		t.Errorf("the file holds %s, %v", data, err)
	}
}
