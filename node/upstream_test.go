package node

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

func TestRuntimeGetsOnlyItsOwnSettings(t *testing.T) {
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{
		"containerd/certs.d/r.test/hosts.toml": {Data: []byte("server = 'http://r.test'")},
		"podman.json":                          {Data: []byte(`{"insecure": ["r.test"], "own-proxy": true}`)},
	}); err != nil {
		t.Fatal(err)
	}
	accessOf := hostAccess(hostmirrors.Files{Paths: []string{root + "/containerd/certs.d"}}, root)
	type settings struct{ http, unchecked, proxy bool }
	for agent, want := range map[string]settings{
		"docker/29": {}, "containerd/2": {http: true}, "containers/5": {true, true, true}, "": {http: true, unchecked: true},
	} {
		access := accessOf("r.test", agent)
		got := settings{access.HTTP, access.Unchecked, clientHasProxy(root)(agent)}
		if got != want {
			t.Errorf("%q: got %+v, want %+v", agent, got, want)
		}
	}
}
