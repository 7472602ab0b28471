package join

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/meshd-project/meshd/cmd/meshd/setup"
	"github.com/meshd-project/meshd/node/admin/api"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func keyFile(keys ...p2p.SecretKey) (text []byte) {
	for _, k := range keys {
		text = append(text, k.File()...)
	}
	return text
}

// newHost returns a host whose node has some keys, and has met other hosts.
func newHost(t *testing.T, keys ...p2p.SecretKey) host {
	dir := t.TempDir()
	h := host{configFile: filepath.Join(dir, "meshd.yaml"), keyFile: filepath.Join(dir, "mesh.key")}
	h.settings.DataDir = dir
	must(t, os.WriteFile(h.keyFile, keyFile(keys...), 0o640))
	must(t, os.WriteFile(h.configFile, []byte("seed: true\n"), 0o640))
	must(t, os.WriteFile(h.peersFile(), []byte("/ip4/10.0.0.9/tcp/65003\n"), 0o600))
	return h
}

// filesOf returns the mode and content of each file of a host.
func filesOf(t *testing.T, h host) map[string]string {
	files := map[string]string{}
	paths, _ := filepath.Glob(filepath.Join(h.settings.DataDir, "*"))
	for _, path := range paths {
		f, err := readFile(path)
		must(t, err)
		files[filepath.Base(path)] = fmt.Sprintf("%o %s", f.mode, f.content)
	}
	return files
}

func TestOnlyAnotherMeshsKeyLeavesTheMesh(t *testing.T) {
	old, next, other := key(1), key(2), key(3)
	for _, c := range []struct {
		name           string
		has            []p2p.SecretKey
		invitation     invitation
		newKey, leaves bool
	}{
		{"the same key", []p2p.SecretKey{old}, invitation{Key: old}, false, false},
		{"during a rotation", []p2p.SecretKey{old}, invitation{Key: next, OlderKeyID: old.ID()}, true, false},
		{"invited before the rotation", []p2p.SecretKey{next, old}, invitation{Key: old}, false, false},
		{"another mesh", []p2p.SecretKey{old}, invitation{Key: other}, true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newHost(t, c.has...)
			before := filesOf(t, h)
			change, err := planKey(h, c.invitation, false)
			must(t, err)
			must(t, change.planSettings(h, []setting{{"zone", "a"}}))
			must(t, change.write())

			want := maps.Clone(before)
			want["meshd.yaml"] += "zone: a\n"
			if c.newKey {
				want["mesh.key."+c.has[0].ID()+".bak"] = "600 " + string(keyFile(c.has...))
				want["mesh.key"] = "600 " + string(c.invitation.Key.File())
			}
			if c.newKey && !c.leaves {
				want["mesh.key"] += string(old.File())
			}
			if c.leaves {
				delete(want, "peers")
			}
			if got := filesOf(t, h); change.leavesMesh != c.leaves || !maps.Equal(got, want) {
				t.Errorf("leaves the mesh: %v. The files are %q, want %q", change.leavesMesh, got, want)
			}

			must(t, change.restore())
			if got := filesOf(t, h); !maps.Equal(got, before) {
				t.Errorf("restored %q, want %q", got, before)
			}
		})
	}
}

func TestMeshCountsBeforeTheNodeHasSavedItsPeers(t *testing.T) {
	h := newHost(t, key(1))
	must(t, os.Remove(h.peersFile()))
	for _, hasMembers := range []bool{false, true} {
		if change, err := planKey(h, invitation{Key: key(2)}, hasMembers); err != nil || change.leavesMesh != hasMembers {
			t.Errorf("with members %v: %+v, %v", hasMembers, change, err)
		}
	}
}

func TestJoinWithinAMeshOnlyAddsToBootstrap(t *testing.T) {
	j := joining{Command: &Command{}, invitation: invitation{PeerID: "first", Addrs: []string{"a:1"}, Trusted: []string{"seed:65003"}}}
	for _, c := range []struct {
		has        []string
		isSameMesh bool
		want       string
	}{
		{[]string{"mdns", "b:1"}, true, "[bootstrap: [mdns, b:1, a:1, seed:65003]]"},
		{[]string{"b:1", "a:1", "dns:seed"}, true, "[]"},
		{[]string{"a:1", "seed"}, true, "[]"},
		{[]string{"b:1"}, false, "[bootstrap: [a:1, seed:65003]]"},
	} {
		j.host.settings.P2P.Bootstrap = c.has
		if got := fmt.Sprint(j.settings(t.Context(), api.Status{}, c.isSameMesh)); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

// The node's user owns the data directory, and join runs as root.
func TestLinkInTheDataDirectoryIsNotFollowed(t *testing.T) {
	h := newHost(t, key(1))
	must(t, os.Remove(h.peersFile()))
	must(t, os.Symlink(h.configFile, h.peersFile()))
	if change, err := planKey(h, invitation{Key: key(2)}, true); err == nil {
		t.Errorf("join would remove %s", change.edits[0].after.path)
	}
}

func TestLinkToTheSettingsStays(t *testing.T) {
	h := newHost(t, key(1))
	target := filepath.Join(t.TempDir(), "managed.yaml")
	must(t, os.Rename(h.configFile, target))
	must(t, os.Symlink(target, h.configFile))
	change := &change{}
	must(t, change.planSettings(h, []setting{{"zone", "a"}}))
	must(t, change.write())
	if text, _ := os.ReadFile(target); string(text) != "seed: true\nzone: a\n" {
		t.Errorf("the link's target has %q", text)
	}
}

func TestBootstrapHasOneWorkingAddressOfTheInviter(t *testing.T) {
	listen := func(ip string) net.Listener {
		l, err := net.Listen("tcp", ip+":0")
		if err != nil {
			t.Skipf("this system has only one loopback address: %v", err)
		}
		t.Cleanup(func() { l.Close() })
		return l
	}
	own, open, second := listen("127.0.0.1").Addr().String(), listen("127.0.0.2").Addr().String(), listen("127.0.0.3").Addr().String()
	const closed = "127.0.0.4:0"
	for _, c := range []struct{ addrs, want []string }{
		{[]string{own, closed, open, second}, []string{open, "dns:seeds"}},
		{[]string{own, closed}, []string{own, closed, "dns:seeds"}},
	} {
		inv := invitation{Addrs: c.addrs, Trusted: []string{"dns:seeds", c.want[0]}}
		if got := inv.bootstrap(t.Context(), nil); !slices.Equal(got, c.want) {
			t.Errorf("got %v, want %v", got, c.want)
		}
	}
}

func TestVerdictSaysOnlyWhatRoutesProve(t *testing.T) {
	route := func(client string, way setup.Way) setup.Route {
		return setup.Route{Client: client, PublicWay: way, PrivateWay: way, Public: way == setup.Mesh, Private: way == setup.Mesh}
	}
	for want, routes := range map[string][]setup.Route{
		"Docker's pulls use it.":                                   {route("docker", setup.Mesh)},
		"Some of Docker's pulls use it: see above.":                {route("docker", setup.Mesh), route("docker", setup.Bypass)},
		"Docker's pulls do not use it yet.":                        {route("docker", setup.AfterReload)},
		"It is not checked whether containerd's pulls use it.":     {route("containerd", setup.NotChecked)},
		"Docker's pulls use it. podman's pulls do not use it yet.": {route("docker", setup.Mesh), route("podman", setup.Bypass)},
	} {
		if got := verdictOn(routes); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
