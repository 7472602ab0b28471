package clients

import (
	"regexp"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// The other tests would pass just as well if both generations were Debian's programs.
func TestCurrentGenerationIsDocker29Containerd2Podman5(t *testing.T) {
	t.Parallel()
	g := harness.Current
	d, c := g.StartDocker(t, harness.NewNetwork(t).Host(1)+":1"), g.StartContainerd(t)
	podman := func(args ...string) (string, error) { return harness.Run(g.Program(t, "podman"), args...) }
	for _, row := range []struct {
		name      string
		run       func(args ...string) (string, error)
		arg, want string
	}{
		{"docker", d.Run, "--version", `Docker version 29\.`},
		{"dockerd", d.Run, "info", `Server Version: 29\.`},
		{"image store of dockerd", d.Run, "info", `driver-type: io\.containerd\.snapshotter\.v1`},
		{"containerd of dockerd", d.Run, "version", `containerd:\s+Version:\s+v?2\.`},
		{"ctr", c.Run, "version", `Client:\s+Version:\s+v?2\.`},
		{"containerd", c.Run, "version", `Server:\s+Version:\s+v?2\.`},
		{"podman", podman, "--version", `podman version 5\.`},
	} {
		if out, err := row.run(row.arg); err != nil || !regexp.MustCompile(row.want).MatchString(out) {
			t.Errorf("%s: %v, want %s in\n%s", row.name, err, row.want, out)
		}
	}
}
