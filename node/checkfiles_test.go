package node

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/config"
)

func TestUnusableFilesAreNamed(t *testing.T) {
	login := func(host string) func(*config.Config, string) {
		return func(c *config.Config, path string) {
			c.Origin.Registries = []origin.Registry{{Host: host, Credentials: path}}
		}
	}
	registry, hub := login("registry.test"), login(oci.ModelHub)
	members := func(c *config.Config, path string) { c.P2P.Bootstrap = []string{"127.0.0.1:1", "file:" + path} }
	allowed := func(c *config.Config, path string) { c.P2P.AllowPeers = path }
	for _, row := range []struct {
		name string
		use  func(*config.Config, string)
		text string
		mode fs.FileMode // 0: no file
		want string      // in the warning; "": none
	}{
		{"good login", registry, "u:hush\n", 0o600, ""},
		{"missing login", registry, "", 0, "no such file"},
		{"empty login", registry, "", 0o600, "USER:PASSWORD"},
		{"login without a colon", registry, "hush\n", 0o600, "USER:PASSWORD"},
		{"open login", registry, "u:hush\n", 0o644, "chmod 600"},
		{"damaged config.json", registry, `{"auths":"hush`, 0o600, "not a valid"},
		{"config.json of another registry", registry, `{"auths":{"other.test":{"auth":"dTpw"}}}`, 0o600, "no credentials"},
		{"config.json with a helper, which is not run", registry, `{"credsStore":"none-such"}`, 0o600, ""},
		{"good token", hub, "hush\n", 0o600, ""},
		{"empty token", hub, "\n", 0o600, "a token"},
		{"open token", hub, "hush\n", 0o644, "chmod 600"},
		{"good member list", members, "# seeds\n127.0.0.1:1\n", 0o644, ""},
		{"missing member list", members, "", 0, "no such file"},
		{"empty member list", members, "# seeds\n", 0o644, "no address"},
		{"damaged member list", members, "127.0.0.1:1\n127.0.0.1:1, 127.0.0.1:2\n", 0o644, "line 2"},
		{"empty allow list", allowed, "# nobody\n", 0o644, "names no peer"},
	} {
		t.Run(row.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			if row.mode != 0 {
				if os.WriteFile(path, []byte(row.text), row.mode) != nil || os.Chmod(path, row.mode) != nil {
					t.Fatal("cannot write", path)
				}
			}
			var c config.Config
			row.use(&c, path)
			got := strings.Join(fileWarnings(c), "\n")
			if !strings.Contains(got, row.want) || strings.Contains(got, path) != (row.want != "") || strings.Contains(got, "hush") {
				t.Errorf("got %q, want %q", got, row.want)
			}
		})
	}
}
