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

// nodeCommand runs the node as deploy/meshd.service does. Its user's only privilege is to open
// the mirror's port.
const nodeCommand = "setpriv --reuid nobody --regid nogroup --clear-groups --no-new-privs " +
	"--inh-caps +net_bind_service --ambient-caps +net_bind_service " +
	"env HOME=/var/lib/meshd " +
	"meshd run --config /etc/meshd/meshd.yaml --data-dir /var/lib/meshd --mesh-key /etc/meshd/mesh.key"

const adminURL = "http://127.0.0.1:65002"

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
		out, err := m.try("curl -fsS -o /dev/null %[1]s/readyz; curl -fsS %[1]s/v1/status", adminURL)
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

// askNode returns the node's response for a path of its admin API. Without the token, the node
// would hide the names of images.
func (m *machine) askNode(path string) string {
	return m.run(`curl -fsS -H "Authorization: Bearer $(cat /var/lib/meshd/admin.token)" %s%s`, adminURL, path)
}

// asAdmin returns a line in which meshd runs as the host's administrator would run it.
func (m *machine) asAdmin(line string) string {
	if m.host.sudo {
		return withSudo + line
	}
	return line
}

// follow runs a command such as `meshd setup`, and then what it prints after "then:".
func (m *machine) follow(command string) {
	m.t.Helper()
	// The user would type the login at the prompt.
	command = strings.ReplaceAll(command, "podman login", "podman login"+loginFlags)
	out := m.run("%s", m.asAdmin(command))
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
	Client, Variant, User, Registry string
	PublicWay                       string `json:"public_way"`
	Public, Private                 bool   // whether those pulls use the mesh
	BuildsBypass                    bool   `json:"builds_bypass"` // builds on private images do not
	Command                         string
	found                           string // the text of the row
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

// doctor returns the routes that `meshd doctor` prints.
func (m *machine) doctor() (routes []route) {
	m.t.Helper()
	out, _ := m.command(m.asAdmin("meshd doctor --json"), m.shellEnv).Output() // any failed check gives an error
	var rows []struct {
		Found string
		Route route
	}
	if err := json.Unmarshal(out, &rows); err != nil {
		m.t.Fatalf("doctor prints %s: %v", out, err)
	}
	for _, row := range rows {
		if row.Route.Client != "" {
			m.t.Logf("doctor: %s", row.Found)
			row.Route.found = row.Found
			routes = append(routes, row.Route)
		}
	}
	return routes
}

// routesIn returns the rows for the client that the host's user works with, by registry. Doctor
// leaves out a row of ann's that says the same as root's.
func (h host) routesIn(rows []route) map[string]route {
	routes := map[string]route{}
	for _, r := range rows {
		isUsers := r.User == "" || h.rootless
		if r.Client == h.client && isUsers && routes[r.Registry].User != ann {
			routes[r.Registry] = r
		}
	}
	return routes
}
