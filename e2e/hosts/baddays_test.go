//go:build linux

package hosts

import (
	"errors"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
)

// TestHarborDecidesOnItsBadDays lets two hosts of a cluster pull while one thing after another
// happens to Harbor.
func TestHarborDecidesOnItsBadDays(t *testing.T) {
	node := host{engine: engine{generation: harness.Current, client: "containerd"}, registry: harbor, trust: systemCA, egress: direct}
	onSite(t, node, func(s *site) {
		a, b := s.newHost(), s.newHost()
		s.installMesh(a, b, "access-ttl: 1s\n")
		a.follow("meshd setup containerd")
		b.follow("meshd setup containerd")
		core := s.registry.harbor
		closed, open := s.registry.newImage(harbor, private), s.registry.newImage(harbor, public)

		t.Log("a robot is disabled, and its token stays valid")
		harness.Must(t, a.pullAnew(closed, robot))
		core.disable(robot)
		a.awaitRefusal(closed, robot)

		t.Log("Harbor gets a new signing key")
		harness.Must(t, errors.Join(a.pullAnew(closed, user), b.pullAnew(closed, user)))
		closed = s.registry.newVersion(closed)
		core.changeSigningKey()
		harness.Must(t, errors.Join(a.pullAnew(closed, user), b.pullAnew(closed, user)))
		if copies := s.registry.copies(closed); copies > harness.MaxCopies {
			t.Errorf("the image costs %.2f copies after the change of the key, want 1", copies)
		}

		t.Log("the database is down")
		harness.Must(t, a.pullAnew(open, login{}))
		core.setDatabaseDown(true)
		harness.Must(t, errors.Join(a.pullAnew(closed, user), a.pullAnew(open, login{})))
		a.wantRefusal(closed, robot)
		a.wantRefusal(closed, login{})
		core.setDatabaseDown(false)

		t.Log("both projects are deleted, and then the database is down again")
		core.deleteProject(private)
		core.deleteProject(public)
		a.awaitRefusal(closed, user)
		a.awaitRefusal(open, login{})
		core.setDatabaseDown(true)
		a.wantRefusal(closed, user)
		a.wantRefusal(open, login{})
	})
}

// pullAnew pulls an image with a secret, and removes it so that the next pull needs all of it.
func (m *machine) pullAnew(img image, secret login) error {
	args := ""
	if secret != (login{}) {
		args = "'" + secret.name + "' '" + secret.password + "'"
	}
	_, err := m.try("%s %s %s %s", m.cripull, containerdSocket, img.ref(), args)
	if err == nil {
		m.run("ctr -n k8s.io images rm --sync $(ctr -n k8s.io images ls -q)")
	}
	return err
}

func (m *machine) wantRefusal(img image, secret login) {
	m.t.Helper()
	if m.pullAnew(img, secret) == nil {
		m.t.Errorf("the account %q gets %s", secret.name, img.ref())
	}
}

// awaitRefusal waits until a pull is denied. Its limit is far below the life of Harbor's tokens.
func (m *machine) awaitRefusal(img image, secret login) {
	m.t.Helper()
	m.services["meshd"].WaitFor(m.t, "the refusal of "+img.ref(), 30*time.Second, func() error {
		err := m.pullAnew(img, secret)
		switch {
		case err == nil:
			return errors.New("the pull works")
		case saysDenied.MatchString(err.Error()):
			return nil
		}
		return err
	})
}
