package hostmirrors

import (
	"net/url"
	"slices"
	"testing"
)

func TestMirrorsAfterMeshdCount(t *testing.T) {
	const own = "[host.'http://localhost:65001']\n"
	dir := writeFiles(t, map[string]string{
		"_default/hosts.toml":     "server = 's'\n[host.before]\n" + own + "[host.z]\n[host.h.header]\nx = 'y'\n[host.p]\ncapabilities = ['push']\n[host.a]\n",
		"port.test_1_/hosts.toml": own + "[host.port]\n",
		"past.test/hosts.toml":    "[host.past]\n",
		"broken.test/hosts.toml":  own + "[host.a]\n[",
	})
	files := Files{Paths: []string{dir + "/missing", dir}, Port: "65001"}
	for registry, want := range map[string]string{"any.test": "z a s", "port.test:1": "port", "past.test": "", "broken.test": ""} {
		if got := keysOf(files.For(registry, Containerd)); got != want {
			t.Errorf("%s: got %q, want %q", registry, got, want)
		}
	}
}

func TestSettingsOfAMirror(t *testing.T) {
	got := slices.Concat(
		ParseHosts("/d", []byte("server = 's'\nskip_verify = true\n[host.'a/v2/hub/']\noverride_path = true\nca = ['ca.pem']\ncapabilities = ['pull']\n")),
		ParseDaemon(t.TempDir(), []byte(`{"registry-mirrors": ["https://u:p@10.0.0.1"], "insecure-registries": ["10.0.0.0/8"]}`)))
	want := []Mirror{
		{Key: "a/v2/hub/", URL: "https://a/v2/hub", CA: "/d/ca.pem", Content: true, Namespace: true},
		{Key: "s", URL: "https://s", Insecure: true, Content: true, Tags: true, Referrers: true, Namespace: true, Server: true},
		{Key: "https://u:p@10.0.0.1", URL: "https://10.0.0.1", Insecure: true, Content: true, Tags: true, Referrers: true, Obstacle: "it needs a login"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

// URLs are printed, so they have no secrets.
func FuzzParse(f *testing.F) {
	f.Add([]byte("server = 'u:p@s?k=v'\nca = [1]\n[host.'%']\n[host]\n"))
	f.Add([]byte(`{"registry-mirrors": ["", "https://u:p@[::1]"]}`))
	dir := f.TempDir()
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, m := range slices.Concat(ParseHosts(dir, text), ParseDaemon(dir, text)) {
			if u, err := url.Parse(m.URL); err == nil && (u.User != nil || u.RawQuery != "") {
				t.Errorf("got %+v", m)
			}
		}
	})
}

func TestMirrorOfDaemonJSONCountsIfOnlyAHostsFileNamesMeshd(t *testing.T) {
	const hosts = "docker/certs.d/_default/hosts.toml"
	for first, want := range map[string]string{"http://localhost:65001": "https://cache.test", "other": ""} {
		dir := writeFiles(t, map[string]string{hosts: "[host.'" + first + "']\n", "docker/daemon.json": `{"registry-mirrors": ["https://cache.test"]}`})
		files := Files{Paths: []string{dir + "/docker/certs.d", dir + "/docker/daemon.json"}, Port: "65001"}
		if got := keysOf(files.For("docker.io", Docker)); got != want {
			t.Errorf("with %s in hosts.toml: got %q, want %q", first, got, want)
		}
	}
}
