package setup

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
)

func basic(login string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(login)) }

func jwtFor(life time.Duration) string {
	return "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp": %d}`, time.Now().Add(life).Unix())) + ".x"
}

func TestAdviceForPrivateImages(t *testing.T) {
	const byPath = "# as USER@lab.test.port-5000, and pull 127.0.0.1:16/lab.test.port-5000/IMAGE"
	for name, row := range map[string]struct {
		addr, login       string
		rootless, classic bool
		want              string
	}{
		"a password":              {addr: onLoopback, login: basic(robot), want: "--credentials docker"},
		"a token":                 {addr: onLoopback, login: basic("AWS:x"), want: "--proxy"},
		"a helper":                {addr: onLoopback, want: "--proxy"},
		"a node on another host":  {addr: "192.0.2.7:65001", login: basic(robot)},
		"rootless":                {addr: onLoopback, login: basic(robot), rootless: true, want: "--credentials docker"},
		"rootless, a token":       {addr: onLoopback, login: basic("AWS:x"), rootless: true, want: byPath},
		"rootless, a helper":      {addr: onLoopback, rootless: true, want: byPath},
		"rootless, classic store": {addr: onLoopback, login: basic(robot), rootless: true, classic: true, want: byPath},
		"rootless, own network":   {addr: onHostLoopback, login: basic(robot), rootless: true, want: "--credentials docker"},
		"own network, a token":    {addr: onHostLoopback, login: basic("AWS:x"), rootless: true},
	} {
		d := dockerRouter{ownLogins: logins{"lab.test:5000": row.login}}
		d.addr = row.addr
		d.install.rootless = row.rootless
		d.daemon.ClassicStore = row.classic
		if got := d.loginCommand("lab.test:5000", hostsInUse{}); !strings.Contains(got, row.want) || (got == "") != (row.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, row.want)
		}
	}
}

func TestSetupWarnsOfALoginThatExpires(t *testing.T) {
	h := newDockerHost(t, daemons.Docker{}, nil)
	helper := filepath.Join(t.TempDir(), "docker-credential-test")
	if err := os.WriteFile(helper, []byte("#!/bin/sh\necho '{\"Username\": \"u\", \"Secret\": \"x\"}'\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(helper))
	for file, want := range map[string]bool{
		"AWS:x": true, "oauth2accesstoken:x": true, "00000000-0000-0000-0000-000000000000:x": true,
		"gitlab-ci-token:x": true, "ann:ghs_x": true, "ann:" + jwtFor(time.Hour): true,
		`{"credHelpers": {"harbor.test": "test"}}`: true,

		robot: false, "ann:ghp_x": false, "ann:a.b.c": false, "ann:" + jwtFor(365*24*time.Hour): false,
		`{"auths": {"harbor.test": {"username": "u", "password": "x"}}}`: false,
	} {
		if err := os.WriteFile(h.login, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		if said := h.setup(harborLogin + " --dry-run"); strings.Contains(said, "expire") != want {
			t.Errorf("%s:\n%s", file, said)
		}
	}
}

func TestOwnLoginAtDockerHubIsFoundUnderAllItsNames(t *testing.T) {
	for _, key := range []string{"docker.io", "https://index.docker.io/v1", "registry-1.docker.io/v2/", "registry.hub.docker.com"} {
		root := t.TempDir()
		tree{"config.json": fmt.Sprintf(`{"auths": {%q: {"auth": %q}}}`, key, encodedRobot)}.write(t, root)
		if got := readLogins(filepath.Join(root, "config.json")); got["docker.io"] != basic(robot) {
			t.Errorf("%s: got %v", key, got)
		}
	}
}
