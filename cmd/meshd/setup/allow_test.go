package setup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// allowedIn returns the registries that a node below root allows.
func allowedIn(t *testing.T, root string) []string {
	t.Helper()
	all, err := clientsetup.ReadAll(filepath.Join(root, clientsetup.DefaultDir))
	if err != nil {
		t.Fatal(err)
	}
	return sortedSet(all.Allowed)
}

func mustSetUp(t *testing.T, root, line string) string {
	t.Helper()
	said, err := setUp(t, root, strings.Fields(line)...)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return said
}

func loginAt(registries ...string) string {
	return `{"auths": {"` + strings.Join(registries, `": {}, "`) + `": {}}}`
}

func TestSetupAllowsOnlyWhatRootControls(t *testing.T) {
	t.Setenv("HOME", "/home/ann") // as under sudo -E
	files := tree{
		"root/.docker/config.json":            loginAt("root.example", "localhost:5000", "127.0.0.2:5000", "169.254.7.7", "[fe80::7]:5000", "a.localhost"),
		"var/lib/kubelet/config.json":         loginAt("kubelet.example"),
		"home/ann/.docker/config.json":        loginAt("ann.example"),
		"var/lib/runner/.docker/config.json":  loginAt("runner.example"),
		"etc/docker/certs.d/d.example/ca.crt": "",

		"etc/containerd/certs.d/c.example/hosts.toml":                         "",
		"var/lib/containers/storage/overlay-images/images.json":               `[{"names": ["p.example/app:v1"]}]`,
		"home/ann/.local/share/containers/storage/overlay-images/images.json": `[{"names": ["ann.example/app:v1"]}]`,
		"home/ann/.config/containers/registries.conf":                         "[[registry]]\nlocation = \"ann.example\"\n",
		"home/ann/.config/containers/auth.json":                               loginAt("ann.example"),
	}
	for line, want := range map[string]string{
		"docker":                              "d.example, kubelet.example, root.example",
		"docker --registry named.example:444": "d.example, kubelet.example, named.example:444, root.example",
		"containerd":                          "c.example, kubelet.example, root.example",
		"podman":                              "kubelet.example, p.example, root.example",
		"crio --registry quay.io":             "kubelet.example, p.example, quay.io, root.example",
	} {
		t.Run(line, func(t *testing.T) {
			root := t.TempDir()
			files.write(t, root)
			client := strings.Fields(line)[0]
			if mustSetUp(t, root, line+" --dry-run"); len(allowedIn(t, root)) > 0 {
				t.Error("--dry-run has allowed registries")
			}
			said := mustSetUp(t, root, line)
			if got := strings.Join(allowedIn(t, root), ", "); got != want || !strings.Contains(said, "tag checks of peers: "+want+"\n") {
				t.Errorf("allowed are %s, want %s. Setup says:\n%s", got, want, said)
			}
			if said := mustSetUp(t, root, line); !strings.HasSuffix(said, "nothing to change\n") {
				t.Errorf("the second run says:\n%s", said)
			}
			if mustSetUp(t, root, client); strings.Join(allowedIn(t, root), ", ") != want {
				t.Errorf("after a run without flags, allowed are %v", allowedIn(t, root))
			}
			if mustSetUp(t, root, client+" --undo"); len(allowedIn(t, root)) > 0 {
				t.Errorf("after --undo, allowed are %v", allowedIn(t, root))
			}
		})
	}
}

func TestOnlyTheNodeCanReadTheFoundRegistries(t *testing.T) {
	root := t.TempDir()
	tree{"root/.docker/config.json": loginAt("a.example", "b.example")}.write(t, root)
	check := func(uid int) {
		t.Helper()
		if got := accessOf(filepath.Join(root, clientsetup.DefaultDir, "podman-registries.json")); got.mode != 0o600 || got.uid != uid {
			t.Errorf("the record has %+v, want mode 0600 for user %d", got, uid)
		}
	}
	const note = "only root can read that list"
	if said := mustSetUp(t, root, "podman --data-dir /data"); !strings.Contains(said, note) {
		t.Errorf("without a data directory, setup says:\n%s", said)
	}
	check(os.Geteuid())

	data := filepath.Join(root, "data")
	if err := os.Mkdir(data, 0o700); err != nil {
		t.Fatal(err)
	}
	_ = os.Chown(data, 4242, 4242) // this works only for root
	if said := mustSetUp(t, root, "podman --data-dir /data"); strings.Contains(said, note) {
		t.Errorf("with a data directory, setup says:\n%s", said)
	}
	check(accessOf(data).uid)
	mustSetUp(t, root, "registry --undo a.example")
	check(accessOf(data).uid)
}

func TestSetupRegistrySaysHowTheRegistryResponds(t *testing.T) {
	const undo = "`sudo meshd setup registry --undo a.example`"
	for _, row := range []struct {
		result      doctor.ProbeResult
		says, fails string
	}{
		{result: doctor.ProbeResult{Status: 401}, says: "the node reaches a.example"},
		{result: doctor.ProbeResult{Status: 404}, says: "the node reaches a.example"},
		{result: doctor.ProbeResult{Status: 403}, says: "it may refuse this host"},
		{result: doctor.ProbeResult{Status: 429}, fails: "responds with 429"},
		{result: doctor.ProbeResult{Status: 503}, fails: "responds with 503"},
		{result: doctor.ProbeResult{Obstacle: doctor.Unreachable}, fails: undo},
	} {
		var said strings.Builder
		row.result.Allowed = true
		if err := judgeProbe(&said, "a.example", row.result); err != nil {
			if row.fails == "" || !strings.Contains(err.Error(), row.fails) {
				t.Errorf("%+v: %v", row.result, err)
			}
		} else if row.fails != "" || !strings.Contains(said.String(), row.says) {
			t.Errorf("%+v: setup says %q", row.result, said.String())
		}
	}
}

func TestUsersOwnSetupAllowsNothing(t *testing.T) {
	root := t.TempDir()
	if mustSetUp(t, root, "podman --user --registry ann.example"); len(allowedIn(t, root)) > 0 {
		t.Errorf("allowed are %v", allowedIn(t, root))
	}
}

func TestSetupWorksIfItCannotNoteTheRegistries(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, clientsetup.DefaultDir, "podman-registries.json"), 0o755); err != nil {
		t.Fatal(err)
	}
	said := mustSetUp(t, root, "podman --registry a.example")
	if !strings.Contains(said, "the registries that the node allows are unchanged") || strings.Contains(said, "allowed for") {
		t.Errorf("setup says:\n%s", said)
	}
}

func TestSetupRegistry(t *testing.T) {
	root := t.TempDir()
	for _, step := range []struct {
		line, says string
		want       []string
	}{
		{"registry a.example --dry-run", "nothing was written", nil},
		{"registry https://A.example/", "peers: a.example\nno restart needed", []string{"a.example"}},
		{"registry a.example", "nothing to change", []string{"a.example"}},
		{"podman --registry b.example", "peers: b.example\n", []string{"a.example", "b.example"}},
		{"podman --undo", "had allowed are no longer allowed", []string{"a.example"}},
		{"podman --registry b.example", "", []string{"a.example", "b.example"}},
		{"registry --undo b.example", "no longer allowed by setup: b.example", []string{"a.example"}},
		{"registry --undo a.example", "no longer allowed by setup: a.example", nil},
		{"registry --undo a.example", "already knows public tags (docs/registries.md)\nnote: the next setup of a client allows", nil},
		{"registry --undo a.example", "nothing to change", nil},
	} {
		said := mustSetUp(t, root, step.line)
		if got := allowedIn(t, root); !slices.Equal(got, step.want) || !strings.Contains(said, step.says) {
			t.Fatalf("after %s, allowed are %v, want %v. Setup says:\n%s", step.line, got, step.want, said)
		}
	}
	if exists(filepath.Join(root, clientsetup.DefaultDir)) {
		t.Error("--undo has left the folder")
	}
}

func TestSetupRegistryRefusesBadNames(t *testing.T) {
	for _, name := range []string{
		"localhost", "localhost:5000", "x.localhost", "127.0.0.2:5000", "0.0.0.0:5000", "[::1]:5000", "169.254.7.7", "[fe80::7]",
		"harbor", "a.example/team", "a.example:0", "ann:geheim@a.example", "a.example;id",
	} {
		root := t.TempDir()
		_, err := setUp(t, root, "registry", "good.example", name)
		if !errors.As(err, new(*cli.UsageError)) || strings.Contains(err.Error(), "geheim") || len(allowedIn(t, root)) > 0 {
			t.Errorf("%s: got %v, and allowed are %v", name, err, allowedIn(t, root))
		}
	}
}
