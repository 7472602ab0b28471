package origin

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAuthorization(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)); err != nil { // whatever the umask
			t.Fatal(err)
		}
		return path
	}
	const hub = `{"auths":{"https://index.docker.io/v1/":{"auth":"YTpnZWhlaW0="},"harbor.test":{"username":"b","password":"geheim"}}}`
	file("config.json", hub, 0o600)
	t.Setenv("DOCKER_CONFIG", dir)
	helper := filepath.Join(dir, "docker-credential-geheim")
	if err := os.WriteFile(helper, []byte("#!/bin/sh\necho '{\"Username\":\"helped\",\"Secret\":\"x\"}'\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for _, row := range []struct {
		name, registry, source string
		want, err              string
	}{
		{"none", "harbor.test", "", "", ""},
		{"user and password", "harbor.test", file("plain", "a:ge:heim\n", 0o600), "Basic YTpnZTpoZWlt", ""},
		{"docker's file", "harbor.test", file("docker.json", hub, 0o600), "Basic YjpnZWhlaW0=", ""},
		{"docker's file, Docker Hub", "docker.io", filepath.Join(dir, "docker.json"), "Basic YTpnZWhlaW0=", ""},
		{"podman's file, Docker Hub", "docker.io", file("auth.json", `{"auths":{"docker.io":{"auth":"YTpnZWhlaW0="}}}`, 0o600), "Basic YTpnZWhlaW0=", ""},
		{"docker's file, another registry", "quay.test", filepath.Join(dir, "docker.json"), "", "has no credentials for quay.test"},
		{"docker's helper", "harbor.test", file("helper.json", `{"credHelpers":{"harbor.test":"geheim"}}`, 0o600), "Basic aGVscGVkOng=", ""},
		{"docker's own configuration", "harbor.test", DockerCredentials, "Basic YjpnZWhlaW0=", ""},
		{"a missing helper", "harbor.test", file("nohelper.json", `{"credHelpers":{"harbor.test":"nosuch"}}`, 0o600), "", "credential helper failed"},
		{"an identity token", "harbor.test", file("identity.json", `{"auths":{"harbor.test":{"identitytoken":"geheim"}}}`, 0o600), "", "identity tokens are not supported"},
		{"a registry token", "harbor.test", file("bearer.json", `{"auths":{"harbor.test":{"registrytoken":"t"}}}`, 0o600), "Bearer t", ""},
		{"readable by others", "harbor.test", file("open", "a:geheim", 0o644), "", "mode 0644): want 0600"},
		{"missing", "harbor.test", filepath.Join(dir, "nowhere"), "", "no such file"},
		{"no colon", "harbor.test", file("odd", "geheim", 0o600), "", "want one line USER:PASSWORD"},
		{"two lines", "harbor.test", file("two", "a:b\ngeheim:c", 0o600), "", "want one line USER:PASSWORD"},
		{"broken JSON", "harbor.test", file("broken", `{"auths": geheim}`, 0o600), "", "is not a valid docker config.json"},
	} {
		t.Run(row.name, func(t *testing.T) {
			c, err := New(Config{Registries: []Registry{{Host: row.registry, Credentials: row.source}}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			got, err := c.Authorization(t.Context(), row.registry)
			if got != row.want || (err == nil) != (row.err == "") || err != nil && !strings.Contains(err.Error(), row.err) {
				t.Errorf("got %q, %v; want %q, %q", got, err, row.want, row.err)
			}
			if err != nil && strings.Contains(err.Error(), "geheim") {
				t.Errorf("the error contains the secret: %v", err)
			}
		})
	}
}

// The header for an accepted line contains exactly that user and password.
func FuzzCredentialLine(f *testing.F) {
	for _, s := range []string{"", ":", "a:", "a:b:c", ":b", "a\n:b", "a:b\r", "ä:ö", "a:\x00"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, line string) {
		got, err := fromLine("f", line)
		if err != nil {
			return
		}
		r := http.Request{Header: http.Header{"Authorization": {got}}}
		if user, password, ok := r.BasicAuth(); !ok || user == "" || user+":"+password != line {
			t.Fatalf("%q became %q:%q", line, user, password)
		}
	})
}
