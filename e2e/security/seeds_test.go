package security

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/meshd-project/meshd/e2e/harness"
)

// A member that no node has in its bootstrap calls itself a seed, and claims to have credentials.
// It gets nothing of private images until the operator names it.
func TestOnlyTrustedSeedsGetPrivateImages(t *testing.T) {
	t.Parallel()
	m := harness.PrepareMesh(t, "--log-level", "debug")
	guarded := m.Registry.StartSecond(t, m.Net, harness.StartTokenServer(t, m.Net).RegistryConfig())
	registry := harness.GuardedHost + "=" + guarded.URL()
	withLogin := func(password string) string {
		file := filepath.Join(t.TempDir(), "login")
		harness.Must(t, os.WriteFile(file, []byte(harness.User+":"+password), 0o600))
		return registry + ",credentials=" + file
	}
	flags := map[string][]string{
		"node-1": {"--registry", withLogin(harness.Password)},
		"node-2": {"--registry", registry},
		"node-3": {"--registry", withLogin("made-up"), "--seed"},
	}
	m.FlagsOf = func(n *harness.Node) []string { return flags[filepath.Base(n.Dir)] }
	m.Start(t, harness.NodeIn("east"), harness.SeedIn("east"), harness.NodeIn("east"))
	host, seed, guest := m.Nodes[0], m.Nodes[1], m.Nodes[2]
	guestID := guest.Peer(t).ID.String()
	if found := untrustedSeeds(t, host); !strings.Contains(found, guestID) || strings.Contains(found, seed.Peer(t).ID.String()) {
		t.Errorf("doctor should name only %s: %q", guestID, found)
	}

	var images []*harness.Image
	push := func() *harness.Image {
		img := harness.WithGuardedHost(m.Registry.PushImage(t, "team/app", int64(len(images)), 2*harness.MiB, 10_000))
		images = append(images, img)
		return img
	}
	pull := func() {
		login := authn.FromConfig(authn.AuthConfig{Username: harness.User, Password: harness.Password})
		img := push()
		harness.Must(t, harness.LibraryPull(host.Mirror(), img, login))
		pulled, err := harness.LibraryImage(host.Mirror(), img, login)
		harness.Must(t, err)
		_, err = pulled.RawConfigFile()
		harness.Must(t, err)
	}
	pull()
	out, err := host.Run(t, "preheat", "--wait", push().Repo)
	harness.Must(t, err)
	if !strings.Contains(out, guestID) || !strings.Contains(out, "does not trust this seed") {
		t.Errorf("the preheat does not say which seed it has left out: %s", out)
	}
	job, err := guest.Run(t, "preheat", "get", strings.Fields(out)[0], "--json")
	harness.Must(t, err)
	for _, img := range images {
		seed.WaitUntilHas(t, img)
	}
	kept := push()
	_, err = host.Run(t, "preheat", "--keep", "--scope", "seeds", kept.Repo+"@"+kept.Digest.String())
	harness.Must(t, err)
	awaitOnDisk(t, seed, kept.Digest.Hex)

	known := job + guest.Output() + allFiles(t, guest)
	for i, img := range images {
		if strings.Contains(known, img.Digest.Hex) {
			t.Errorf("the guest knows the manifest of image %d", i)
		}
		for _, b := range img.Blobs() {
			if strings.Contains(known, b.Digest.Hex) {
				t.Errorf("the guest knows %s of image %d", b.Digest, i)
			}
		}
	}

	addrs, err := os.ReadFile(m.BootstrapFile())
	harness.Must(t, err)
	harness.Must(t, os.WriteFile(m.BootstrapFile(), fmt.Appendln(addrs, guest.Host), 0o600))
	if found := untrustedSeeds(t, host); found != "" {
		t.Errorf("after the guest was named: %s", found)
	}
	pull()
	awaitOnDisk(t, guest, images[len(images)-1].Digest.Hex) // all trusted seeds copy the manifest
}

// awaitOnDisk waits until the path or the content of one of a node's files has a text.
func awaitOnDisk(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	n.WaitFor(t, text, time.Minute, func() error {
		if !strings.Contains(allFiles(t, n), text) {
			return errors.New("it is not on the disk")
		}
		return nil
	})
}

// untrustedSeeds returns doctor's warning about seeds that a node does not trust, or "".
func untrustedSeeds(t *testing.T, n *harness.Node) string {
	t.Helper()
	var checks []struct{ Level, What, Found string }
	harness.Must(t, harness.GetJSON("http://"+n.Admin()+"/v1/doctor", &checks))
	for _, c := range checks {
		if c.What == "trusted seeds" && c.Level == "warn" {
			return c.Found
		}
	}
	return ""
}

// allFiles returns the paths and contents of the files in a node's data directory.
func allFiles(t *testing.T, n *harness.Node) string {
	t.Helper()
	var all strings.Builder
	harness.Must(t, filepath.WalkDir(n.Dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(path)
			fmt.Fprintf(&all, "%s\n%s\n", path, data)
		}
		if errors.Is(err, fs.ErrNotExist) { // the node has renamed it meanwhile
			return nil
		}
		return err
	}))
	return all.String()
}
