package setup

import (
	"bytes"
	"encoding/base64"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/mirror/proxy"
)

const (
	harborDir   = "etc/docker/certs.d/harbor.test/"
	robot       = "robot:geheim"
	harborLogin = "--registry harbor.test --credentials FILE"
	harborProxy = "--proxy --registry harbor.test"
)

var encodedRobot = base64.StdEncoding.EncodeToString([]byte(robot))

// dockerHost is a root directory with a node's CA, and what its dockerd says about itself.
type dockerHost struct {
	t           *testing.T
	root, login string
	daemon      daemons.Docker
}

func newDockerHost(t *testing.T, daemon daemons.Docker, files tree) *dockerHost {
	ca, _, err := proxy.NewCA(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	h := &dockerHost{t: t, root: t.TempDir(), login: filepath.Join(t.TempDir(), "login"), daemon: daemon}
	all := tree{"var/lib/meshd/ca.crt": string(ca), "usr/local/share/ca-certificates/other.crt": "x"}
	maps.Copy(all, files)
	all.write(t, h.root)
	if err := os.WriteFile(h.login, []byte(robot), 0o600); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h *dockerHost) parse(flags string) (*dockerCommand, host) {
	var c dockerCommand
	args := strings.Fields(flags)
	for i := range args {
		args[i] = strings.Replace(args[i], "FILE", h.login, 1)
	}
	if _, err := kong.Must(&c, testDefaults).Parse(append(withMirrorAddr(args), "--root", h.root)); err != nil {
		h.t.Fatal(err)
	}
	machine, _ := c.host()
	return &c, machine
}

// try runs `meshd setup docker`. FILE in the flags is a file with the robot's login.
func (h *dockerHost) try(flags string) (string, error) {
	var out bytes.Buffer
	c, machine := h.parse(flags)
	err := c.setUp(h.t.Context(), cli.Streams{Out: &out, Err: &out}, machine, h.daemon)
	return out.String(), err
}

func (h *dockerHost) setup(flags string) string {
	h.t.Helper()
	said, err := h.try(flags)
	if err != nil {
		h.t.Fatalf("setup docker %s: %v", flags, err)
	}
	return said
}

func (h *dockerHost) route(registry string) Route {
	_, machine := h.parse("")
	r := newDockerRouter(h.t.Context(), machine, dockerInstalls(machine, 0)[0], h.daemon).route(registry, "")
	r.Client = "docker"
	return r
}

// files returns the mode and content of each file, and an entry for each folder in certs.d.
func (h *dockerHost) files() tree {
	all := tree{}
	err := filepath.Walk(h.root, func(path string, info fs.FileInfo, err error) error {
		if err == nil && (!info.IsDir() || filepath.Base(filepath.Dir(path)) == "certs.d") {
			data, _ := os.ReadFile(path)
			all[strings.TrimPrefix(path, h.root+"/")] = info.Mode().String() + " " + string(data)
		}
		return err
	})
	if err != nil {
		h.t.Fatal(err)
	}
	return all
}
