package main

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/unit"
	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/internal/fileperm/permtest"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// Root can read any key, so only a check as the service's user finds a wrong owner.
func TestServiceIsCheckedAsItsUser(t *testing.T) {
	testkit.NeedRoot(t, "only root can act as another user")
	nobody, err := user.Lookup("nobody")
	if err != nil {
		t.Skip(err)
	}
	uid, _ := strconv.Atoi(nobody.Uid)
	for _, row := range []struct {
		name  string
		owner int
		mode  os.FileMode
		fault string
	}{
		{"right", uid, 0o600, ""},
		{"wrong owner", 0, 0o600, "(chown nobody "},
		{"wrong mode", uid, 0o644, "(chmod 600 "},
	} {
		t.Run(row.name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir := permtest.SharedDir(t)
			path := filepath.Join(dir, "mesh.key")
			key, err := p2p.NewMeshKey()
			must(err)
			must(os.WriteFile(path, []byte(key), 0o600))
			must(os.Chmod(path, row.mode))
			must(os.Chown(path, row.owner, -1))
			must(os.Chown(dir, uid, -1))
			service := unit.Service{User: "nobody", Args: []string{"--mesh-key", path}}
			for _, flag := range []string{"--data-dir", "--setup-dir", "--mirrors-from"} {
				service.Args = append(service.Args, flag, filepath.Join(dir, "none"))
			}
			for _, flag := range []string{"--mirror-addr", "--admin-addr", "--data-addr", "--p2p-addr"} {
				service.Args = append(service.Args, flag, "127.0.0.1:0")
			}
			got := service.Check(t.Context())
			if got.Unchecked != "" || (got.Fault == "") != (row.fault == "") || !strings.Contains(got.Fault, row.fault) {
				t.Errorf("got %+v, want the fault %q", got, row.fault)
			}
		})
	}
}
