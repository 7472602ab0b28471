package hostmirrors

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestAccess(t *testing.T) {
	const docker, containerd = "docker/certs.d/r.test:5000/", "containerd/certs.d/r.test_5000_/"
	const podman = "containers/certs.d/r.test:5000/"
	type files = map[string]string
	for name, tt := range map[string]struct {
		files files
		want  Access
	}{
		"CAs of all runtimes": {
			files{containerd + "a.crt": "", podman + "b.crt": "", docker + "c.crt": "", docker + "meshd.crt": "", "docker/certs.d/r.test/d.crt": ""},
			Access{CAs: []string{containerd + "a.crt", podman + "b.crt", docker + "c.crt"}},
		},
		"client certificates are left out": {
			files{docker + "a.cert": "", docker + "a.key": "", docker + "b.cert": ""},
			Access{},
		},
		"files that hosts.toml names": {
			files{docker + hostsFile: "ca = ['a', 'gone']\nclient = [['a', 'b'], 'b']", docker + "a": "", docker + "b": ""},
			Access{CAs: []string{docker + "a"}},
		},
		"the originals of setup's copies": {
			files{
				"docker/certs.d/_default/hosts.toml": "ca = ['meshd-old.crt.copy']", "docker/certs.d/_default/meshd-old.crt.copy": "",
				"docker/certs.d/_default/new.crt": "",
			},
			Access{CAs: []string{"docker/certs.d/_default/new.crt"}},
		},
		"own server":                   {files{containerd + hostsFile: "server = 'http://r.test:5000'"}, Access{HTTP: true}},
		"own host":                     {files{docker + hostsFile: "[host.'r.test:5000']\nskip_verify = true"}, Access{Unchecked: true}},
		"host for pushes":              {files{docker + hostsFile: "[host.'http://r.test:5000']\ncapabilities = ['push']"}, Access{}},
		"other server":                 {files{docker + hostsFile: "server = 'http://r.test'\nskip_verify = true"}, Access{}},
		"unreadable hosts.toml":        {files{docker + hostsFile + "/x": "", docker + PublicCopy: "skip_verify = true"}, Access{Unchecked: true}},
		"copy of a deleted hosts.toml": {files{docker + PublicCopy: "skip_verify = true"}, Access{}},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir() + "/"
			tree := fstest.MapFS{}
			for file, text := range tt.files {
				tree[file] = &fstest.MapFile{Data: []byte(text)}
			}
			if err := os.CopyFS(root, tree); err != nil {
				t.Fatal(err)
			}
			access := Files{Paths: []string{root + "containerd/certs.d", root + "docker/certs.d"}}.Access("r.test:5000")
			if got := strings.ReplaceAll(fmt.Sprint(access), root, ""); got != fmt.Sprint(tt.want) {
				t.Errorf("got %s, want %v", got, tt.want)
			}
		})
	}
}

func TestRegistryItselfMayHaveSeveralCAs(t *testing.T) {
	for dir, own := range map[string]bool{"r.test": true, "r.test_443_": true, "other.test": false} {
		m := ParseHosts(dir, []byte("server = 'https://r.test:443'\nca = ['a', 'b']"))[0]
		if m.Own != own || (m.Obstacle == "") != own {
			t.Errorf("in %s: %+v", dir, m)
		}
	}
}
