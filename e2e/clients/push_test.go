package clients

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/meshd-project/meshd/e2e/harness"
)

// skopeo, crane and docker push images through the mirror to a registry that wants a login, and
// pull them again.
func TestPushThroughMirror(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "skopeo")
	m, auth := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"}, harness.SeedIn("east"))
	mirror := m.Nodes[0].Mirror()
	first := m.Registry.PushImage(t, "team/app", 1, 200_000, 1*harness.MiB)
	second := m.Registry.PushImage(t, "open/app", 2, 300_000)
	to := mirror + "/" + harness.GuardedHost + "/team/app:"
	login := harness.LoginDir(t, mirror, harness.User, harness.Password)
	authfile := filepath.Join(login, "config.json")
	from := func(img *harness.Image) string { return m.Registry.Addr + "/" + img.Repo + ":" + img.Tag }
	for _, client := range []struct {
		name string
		push func(t *testing.T, img *harness.Image, tag string) error
	}{
		{"skopeo", func(t *testing.T, img *harness.Image, tag string) error {
			_, err := harness.Run("skopeo", "--insecure-policy", "copy", "--preserve-digests", "--src-tls-verify=false", "--dest-tls-verify=false", "--dest-authfile", authfile, "docker://"+from(img), "docker://"+to+tag)
			return err
		}},
		{"crane", func(t *testing.T, img *harness.Image, tag string) error {
			_, err := harness.RunWithEnv([]string{"DOCKER_CONFIG=" + login}, harness.Crane(t), "copy", "--insecure", from(img), to+tag)
			return err
		}},
	} {
		t.Run(client.name, func(t *testing.T) {
			for _, img := range []*harness.Image{first, second} {
				harness.Must(t, client.push(t, img, client.name))
				pushed := *harness.WithGuardedHost(img)
				pushed.Repo, pushed.Tag = harness.GuardedHost+"/team/app", client.name
				harness.Must(t, harness.SkopeoPull(t, mirror, &pushed, "--src-creds", harness.User+":"+harness.Password))
			}
		})
	}
	harness.EachGeneration(t, func(t *testing.T, g harness.Generation) {
		checkDockerPushes(t, g.StartDocker(t, mirror), mirror, to+string(g), first, second)
	})
	if _, err := harness.Run("skopeo", "--insecure-policy", "copy", "--src-tls-verify=false", "--dest-tls-verify=false", "--dest-creds", harness.User+":wrong", "docker://"+from(first), "docker://"+to+"wrong"); err == nil {
		t.Error("pushed with a wrong password")
	}
	harness.Must(t, os.Remove(authfile))
	harness.CheckSecrets(t, m, auth)
}

// checkDockerPushes lets docker push each image under the name to, and pull it again. It compares
// ids, because Docker 20.10 writes a new manifest with another digest.
func checkDockerPushes(t *testing.T, d *harness.Docker, mirror, to string, images ...*harness.Image) {
	d.Config = t.TempDir()
	_, err := d.Run("login", "-u", harness.User, "-p", harness.Password, mirror)
	harness.Must(t, err)
	for _, img := range images {
		from := mirror + "/" + harness.WithGuardedHost(img).Repo
		for _, args := range [][]string{{"pull", from}, {"tag", from, to}, {"push", to}, {"pull", to}} {
			_, err := d.Run(args...)
			harness.Must(t, err)
		}
		out, err := d.Run("image", "inspect", "--format", "{{.Id}}", to)
		if err != nil || strings.TrimSpace(out) != d.ImageID(img).String() {
			t.Errorf("docker has %s, want %v: %v", out, d.ImageID(img), err)
		}
	}
}
