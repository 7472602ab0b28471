package clients

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/meshd-project/meshd/e2e/harness"
)

// Each client pulls a private image through the mirror with a login, and cannot pull it with a
// wrong login or without one. Public images need no login.
func TestPrivateImageNeedsLogin(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.NeedPrograms(t, "skopeo")
	m, auth := harness.NewGuardedMesh(t, map[string]string{harness.User: harness.Password}, []string{"team/app"}, harness.SeedIn("east"))
	n := m.Nodes[0]
	img := harness.WithGuardedHost(m.Registry.PushImage(t, "team/app", 1, 3*harness.MiB, 200_000))
	open := harness.WithGuardedHost(m.Registry.PushImage(t, "open/app", 2, 1*harness.MiB))
	hub := m.Registry.PushImage(t, "library/hello", 3, 1*harness.MiB)
	checkLogins(t, loginTools(n.Mirror()), img, open)
	harness.EachGeneration(t, func(t *testing.T, g harness.Generation) {
		d := g.StartDocker(t, n.Mirror())
		checkLogins(t, loginRuntimes(g, n.Mirror(), d, g.StartContainerd(t)), img, open)
		d.Config = ""
		if err := d.Pull(hub); err != nil {
			t.Errorf("docker in mirror mode, without a login: %v", err)
		}
	})
	harness.CheckSecrets(t, m, auth)
}

// checkLogins checks that each client needs the right login for one image, and none for the other.
func checkLogins(t *testing.T, clients []loginClient, private, open *harness.Image) {
	for _, client := range clients {
		t.Run(client.name, func(t *testing.T) {
			if err := client.pull(t, private, "", ""); err == nil {
				t.Error("pulled a private image without credentials")
			}
			if err := client.pull(t, open, "", ""); err != nil {
				t.Errorf("an open image without credentials: %v", err)
			}
			checkRefused(t, client.pull(t, private, harness.User, "wrong"))
			if err := client.pull(t, private, harness.User, harness.Password); err != nil {
				t.Errorf("a private image with credentials: %v", err)
			}
		})
	}
}

// loginClient is a client for the tests. pull pulls an image through the mirror, with a login
// unless user is "".
type loginClient struct {
	name string
	pull func(t *testing.T, img *harness.Image, user, password string) error
}

// loginTools returns the clients that are tested in one version.
func loginTools(mirror string) []loginClient {
	return []loginClient{
		{"skopeo", func(t *testing.T, img *harness.Image, user, password string) error {
			if user == "" {
				return harness.SkopeoPull(t, mirror, img)
			}
			return harness.SkopeoPull(t, mirror, img, "--src-creds", user+":"+password)
		}},
		{"crane", func(t *testing.T, img *harness.Image, user, password string) error {
			dir := t.TempDir()
			if user != "" {
				dir = harness.LoginDir(t, mirror, user, password)
			}
			return harness.CranePull(t, mirror, img, "DOCKER_CONFIG="+dir)
		}},
	}
}

// loginRuntimes returns the clients of a generation.
func loginRuntimes(g harness.Generation, mirror string, d *harness.Docker, c *harness.Containerd) []loginClient {
	return []loginClient{
		{"dockerd", func(t *testing.T, img *harness.Image, user, password string) error {
			i := *img
			i.Repo = mirror + "/" + img.Repo
			_ = d.Remove(&i)
			d.Config = t.TempDir()
			if user != "" {
				if out, err := d.Run("login", "-u", user, "-p", password, mirror); err != nil || !strings.Contains(out, "Succeeded") {
					return fmt.Errorf("docker login: %w: %s", err, out)
				}
			}
			return d.Pull(&i)
		}},
		{"podman", func(t *testing.T, img *harness.Image, user, password string) error {
			return g.PodmanPull(t, mirror, img, user, password)
		}},
		{"containerd", func(t *testing.T, img *harness.Image, user, password string) error {
			args := []string{}
			if user != "" {
				args = append(args, "--user", user+":"+password)
			}
			return c.Pull(t, img, mirror, "", args...)
		}},
		{"containerd with a header in hosts.toml", func(t *testing.T, img *harness.Image, user, password string) error {
			header := ""
			if user != "" {
				header = "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
			}
			return c.Pull(t, img, mirror, header)
		}},
	}
}

// checkRefused checks that a pull with a wrong password failed, and that the client's error says
// why.
func checkRefused(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		t.Error("pulled a private image with a wrong password")
		return
	}
	for _, reason := range []string{"unauthorized", "denied", "authentication required", "wants a login"} {
		if strings.Contains(strings.ToLower(err.Error()), reason) {
			return
		}
	}
	t.Errorf("the error does not say that the password is wrong: %v", err)
}

// A user of docker is logged in to Docker Hub. dockerd sends that login to its mirror when the
// mirror asks for a token, so the mirror serves private images of Docker Hub. With containerd's
// image store dockerd does not send it, and the user has to log in at the mirror and pull by path.
func TestDockerHubLoginOpensPrivateImages(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	harness.EachGeneration(t, testDockerHubLoginOpensPrivateImages)
}

func testDockerHubLoginOpensPrivateImages(t *testing.T, g harness.Generation) {
	m := harness.PrepareMesh(t, "--log-level", "debug")
	n, r := m.Net, m.Registry
	auth := harness.StartTokenServer(t, n)
	m.Origin = r.StartSecond(t, n, auth.RegistryConfig()).URL()
	m.Start(t, harness.SeedIn("east"))
	img := r.PushImage(t, "team/app", 1, 1*harness.MiB)
	d := g.StartDocker(t, m.Nodes[0].Mirror())
	d.Config = t.TempDir()
	if err := d.Pull(img); err == nil {
		t.Error("pulled a private image without a login")
	}
	d.Config = harness.LoginDir(t, "https://index.docker.io/v1/", harness.User, harness.Password)
	if g == harness.Current {
		if err := d.Pull(img); err == nil {
			t.Error("dockerd has sent the login of Docker Hub to its mirror: update docs/clients.md")
		}
		mirror := m.Nodes[0].Mirror()
		d.Config = harness.LoginDir(t, mirror, harness.User, harness.Password)
		img.Repo = mirror + "/" + harness.RegistryHost + "/" + img.Repo
	}
	harness.Must(t, d.Pull(img))
	harness.CheckSecrets(t, m, auth)
}

// A registry wants user name and password with each request, not a token. Clients of the mirror
// still use tokens, and get the private image only with the right password.
func TestRegistryWithBasicLogin(t *testing.T) {
	t.Parallel()
	harness.SkipIfShort(t)
	m := harness.PrepareMesh(t)
	r := m.Registry
	m.Origin = r.StartSecond(t, m.Net, harness.BasicAuthConfig(t)).URL()
	m.Flags = []string{"--registry", harness.GuardedHost + "=" + m.Origin}
	m.Start(t, harness.SeedIn("east"))
	img := r.PushImage(t, "team/app", 1, 100_000)
	harness.EachGeneration(t, func(t *testing.T, g harness.Generation) {
		c := g.StartContainerd(t)
		for password, works := range map[string]bool{harness.Password: true, "wrong": false} {
			err := c.Pull(t, harness.WithGuardedHost(img), m.Nodes[0].Mirror(), "", "--user", harness.User+":"+password)
			if works != (err == nil) {
				t.Errorf("containerd with password %s: %v", password, err)
			}
		}
	})
	for _, auth := range []authn.Authenticator{authn.Anonymous, &authn.Basic{Username: harness.User, Password: "wrong"}} {
		if err := harness.LibraryPull(m.Nodes[0].Mirror(), harness.WithGuardedHost(img), auth); err == nil {
			t.Errorf("pulled a private image as %v", auth)
		}
	}
	login := &authn.Basic{Username: harness.User, Password: harness.Password}
	harness.Must(t, harness.LibraryPull(m.Nodes[0].Mirror(), harness.WithGuardedHost(img), login))
	if err := harness.LibraryPull(m.Nodes[0].Mirror(), img, login); err == nil {
		t.Error("the default registry got the login of another one")
	}
	_, header, _, err := harness.RawGet(m.Nodes[0].Mirror(), "/v2/team/app/manifests/latest")
	harness.Must(t, err)
	if c := header.Values("Www-Authenticate"); len(c) != 1 || !strings.HasPrefix(c[0], "Bearer ") {
		t.Errorf("challenges %q", c)
	}
}
