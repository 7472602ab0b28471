package clientsetup

import (
	"os"
	"reflect"
	"testing"
)

func TestSettingsOfOneClientAndOfAll(t *testing.T) {
	dir := t.TempDir()
	for client, text := range map[string]string{
		"containerd": `{"proxy": {"https-proxy": "first"}, "insecure": ["a"]}`,
		"crio":       `damaged`,
		"docker":     `{"proxy": {"https-proxy": "needed"}, "proxied": ["b"]}`,
		"podman":     `{"own-proxy": true, "insecure": ["c"]}`,
	} {
		if err := os.WriteFile(File(dir, client), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for client, want := range map[string]Settings{
		"":       {Proxied: []string{"b"}, Insecure: []string{"a", "c"}, Proxy: Proxy{HTTPS: "needed"}, OwnProxy: true},
		"podman": {Insecure: []string{"c"}, OwnProxy: true},
		"absent": {},
	} {
		got, err := ReadFor(dir, client)
		if !reflect.DeepEqual(got, want) || (err != nil) != (client == "") {
			t.Errorf("%q: got %+v, %v", client, got, err)
		}
	}
}

func TestClientOf(t *testing.T) {
	for agent, want := range map[string]string{
		"docker/29 containerd-client/2": "docker", "buildkit/v0.20": "docker", "containerd/v2.1": "containerd",
		"Buildah/1": "podman", "cri-o/1.33": "crio", "containerd/1.4.0+unknown": "", "../x": "",
	} {
		if got := ClientOf(agent); got != want {
			t.Errorf("%s: got %q, want %q", agent, got, want)
		}
	}
}
