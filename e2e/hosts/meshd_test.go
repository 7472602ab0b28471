//go:build linux

package hosts

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/netsim/testbed"
)

// nodeCommand is that of deploy/meshd.service, for a user without privileges.
const nodeCommand = "setpriv --reuid nobody --regid nogroup --clear-groups --no-new-privs " +
	"env HOME=/var/lib/meshd " +
	"meshd run --config /etc/meshd/meshd.yaml --data-dir /var/lib/meshd --mesh-key /etc/meshd/mesh.key"

// installMesh installs meshd on two machines as docs/start-hosts.md does, and waits until the
// nodes know each other. settings are more lines for meshd.yaml.
func (s *site) installMesh(a, b *machine, settings string) {
	key := a.run("%s key new", s.meshd)
	for _, m := range []*machine{a, b} {
		m.write("/etc/meshd/mesh.key", key)
		m.write("/etc/meshd/meshd.yaml", fmt.Sprintf("zone: one\nbootstrap: [%s:65003, %s:65003]\n%s", a.ip, b.ip, settings))
		m.run(`touch %[1]s/meshd; mount -n --bind %[2]s %[1]s/meshd
			chown nobody /etc/meshd/mesh.key; chmod 600 /etc/meshd/mesh.key
			install -d -o nobody -m 700 /var/lib/meshd; install -d -o nobody /run/meshd`, binDir, s.meshd)
		m.enable(&service{name: "meshd", command: nodeCommand})
	}
	a.awaitPeer()
	b.awaitPeer()
}

func (m *machine) awaitPeer() {
	m.services["meshd"].WaitFor(m.t, "a peer", time.Minute, func() error {
		out, err := m.try("curl -fsS -o /dev/null %[1]s/readyz; curl -fsS %[1]s/v1/status", "http://127.0.0.1:65002")
		if err != nil {
			return err
		}
		var status testbed.Status
		harness.Must(m.t, json.Unmarshal([]byte(out), &status))
		if status.Peers.N == 0 {
			return errors.New("no peers")
		}
		return nil
	})
}

// follow runs a command such as `meshd setup`, and then what it prints after "then:".
func (m *machine) follow(command string) {
	m.t.Helper()
	if strings.Contains(command, "podman login") {
		command += loginFlags // the user would type them at the prompt
	}
	out := m.run("%s", command)
	m.t.Logf("%s# %s\n%s", m.ip, command, out)
	m.runJobs()
	for line := range strings.Lines(out) {
		if next, found := strings.CutPrefix(line, "then: "); found {
			m.follow(strings.TrimSpace(next))
		}
	}
}

// route is what doctor says about the pulls of one runtime from one registry.
type route struct {
	Client, Registry string
	Public, Private  bool // whether those pulls use the mesh
	BuildsBypass     bool `json:"builds_bypass"` // builds on private images do not
	Command          string
	found            string // the text of the row
}

func (r route) usesMesh(img shared) bool {
	switch {
	case img.project == public:
		return r.Public
	case img.isBase() && r.BuildsBypass:
		return false
	}
	return r.Private
}

// routes returns doctor's rows for the machine's runtime, by registry.
func (m *machine) routes() map[string]route {
	m.t.Helper()
	out, _ := m.command("meshd doctor --json", m.shellEnv).Output() // any failed check gives an error
	var rows []struct {
		Found string
		Route route
	}
	if err := json.Unmarshal(out, &rows); err != nil {
		m.t.Fatalf("doctor prints %s: %v", out, err)
	}
	routes := map[string]route{}
	for _, row := range rows {
		if row.Route.Client == m.host.client {
			row.Route.found = row.Found
			routes[row.Route.Registry] = row.Route
		}
	}
	return routes
}
