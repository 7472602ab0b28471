package node

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/fileperm/permtest"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/zonesource"
)

func TestCAIsMadeOnce(t *testing.T) {
	dir := t.TempDir()
	now := time.Now()
	if _, err := loadCA(dir, now); err != nil {
		t.Fatal(err)
	}
	for name, mode := range map[string]os.FileMode{config.CAFile: 0o644, config.CAKeyFile: 0o600} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode().Perm() != mode {
			t.Errorf("%s has mode %#o, want %#o", name, info.Mode().Perm(), mode)
		}
	}
	first, _ := os.ReadFile(filepath.Join(dir, config.CAFile))
	if _, err := loadCA(dir, now.Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if again, _ := os.ReadFile(filepath.Join(dir, config.CAFile)); !bytes.Equal(first, again) {
		t.Error("the second start has another CA")
	}
}

func TestUnusableCA(t *testing.T) {
	for _, row := range []struct {
		name   string
		damage func(t *testing.T, cert, key string)
		later  time.Duration // from the first start to the second
		want   string        // in the error; "" = a new CA is made
	}{
		{"key open to others", func(t *testing.T, _, key string) { chmod(t, key, 0o640) }, 0, "want 0600"},
		{"missing key", func(t *testing.T, _, key string) { remove(t, key) }, 0, "remove both files"},
		{"missing certificate", func(t *testing.T, cert, _ string) { remove(t, cert) }, 0, ""},
		{"damaged certificate", func(t *testing.T, cert, _ string) { truncate(t, cert) }, 0, "remove both files"},
		{"damaged key", func(t *testing.T, _, key string) { truncate(t, key) }, 0, "remove both files"},
		{"expired certificate", func(*testing.T, string, string) {}, 11 * 365 * 24 * time.Hour, "expired on"},
	} {
		t.Run(row.name, func(t *testing.T) {
			dir := permtest.SharedDir(t)
			now := time.Now()
			if _, err := loadCA(dir, now); err != nil {
				t.Fatal(err)
			}
			secret, err := os.ReadFile(filepath.Join(dir, config.CAKeyFile))
			if err != nil {
				t.Fatal(err)
			}
			row.damage(t, filepath.Join(dir, config.CAFile), filepath.Join(dir, config.CAKeyFile))
			_, err = loadCA(dir, now.Add(row.later))
			if (err == nil) != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) {
				t.Fatalf("got %v, want %q", err, row.want)
			}
			if err != nil && strings.Contains(err.Error(), strings.Split(string(secret), "\n")[1]) {
				t.Error("the error contains the key")
			}
		})
	}
}

func chmod(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}

func remove(t *testing.T, path string) {
	t.Helper()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
}

func truncate(t *testing.T, path string) {
	t.Helper()
	if err := os.Truncate(path, 100); err != nil {
		t.Fatal(err)
	}
}

// A node does not start if other users can read one of its secrets. The error says what to do and
// does not contain the secret.
func TestStartRefusesSecretsOpenToOthers(t *testing.T) {
	cert, tlsKey := selfSigned(t)
	for _, row := range []struct {
		name string
		file func(c *config.Config, dir string) (path string)
	}{
		{"identity", func(c *config.Config, dir string) string { return filepath.Join(dir, config.IdentityFile) }},
		{"own mesh key", func(c *config.Config, dir string) string { return filepath.Join(dir, config.MeshKeyFile) }},
		{"key of the proxy's CA", func(c *config.Config, dir string) string { return filepath.Join(dir, config.CAKeyFile) }},
		{"own admin token", func(c *config.Config, dir string) string { return filepath.Join(dir, config.AdminTokenFile) }},
		{"mesh key", func(c *config.Config, dir string) string {
			c.P2P.MeshKey = copyFile(t, newKey(t), filepath.Join(dir, "given.key"))
			return c.P2P.MeshKey
		}},
		{"admin token", func(c *config.Config, dir string) string {
			c.Admin.TokenFile = copyFile(t, filepath.Join(dir, config.AdminTokenFile), filepath.Join(dir, "given.token"))
			return c.Admin.TokenFile
		}},
		{"admin key", func(c *config.Config, dir string) string {
			c.Admin.Cert, c.Admin.Key = cert, copyFile(t, tlsKey, filepath.Join(dir, "tls.key"))
			return c.Admin.Key
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := testConfig(t, "")
			c.DataDir = permtest.SharedDir(t)
			first, err := build(context.Background(), c) // makes its files
			if err != nil {
				t.Fatal(err)
			}
			if err := first.close(); err != nil {
				t.Fatal(err)
			}
			path := row.file(&c, c.DataDir)
			if err := os.Chmod(path, 0o644); err != nil {
				t.Fatal(err)
			}
			n, err := build(context.Background(), c)
			if err == nil {
				n.close() //nolint:errcheck // it has failed already
				t.Fatal("the node starts")
			}
			secret, _ := os.ReadFile(path)
			if text := err.Error(); !strings.Contains(text, "chmod 600 "+path) || strings.Contains(text, string(secret)) {
				t.Errorf("%v", err)
			}
		})
	}
}

func copyFile(t *testing.T, from, to string) string {
	t.Helper()
	raw, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, raw, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return to
}

// A node removes other users' write permission from a data dir that existed already, because
// os.MkdirAll leaves its mode as it is.
func TestExistingDataDirIsClosedForWriting(t *testing.T) {
	c := testConfig(t, "")
	if err := os.Chmod(c.DataDir, 0o777); err != nil {
		t.Fatal(err)
	}
	n, err := build(context.Background(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer n.close() //nolint:errcheck // not what the test is about
	if info, err := os.Stat(c.DataDir); err != nil || info.Mode().Perm()&0o022 != 0 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
}

// A node refuses a pipe in place of a configured file. Reading from it would block the start for
// ever, and the node would ignore signals meanwhile.
func TestStartRefusesPipes(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	starting := func(edit func(*config.Config)) func() error {
		return func() error {
			c := testConfig(t, "")
			edit(&c)
			n, err := build(context.Background(), c)
			if err == nil {
				n.close() //nolint:errcheck // it has failed already
			}
			return err
		}
	}
	for name, read := range map[string]func() error{
		"mesh key":   starting(func(c *config.Config) { c.P2P.MeshKey = pipe }),
		"operator":   starting(func(c *config.Config) { c.P2P.OperatorPublic = pipe }),
		"allow list": starting(func(c *config.Config) { c.P2P.AllowPeers = pipe }),
		"zone":       func() error { _, err := zonesource.Ask(t.Context(), "file:"+pipe); return err },
	} {
		done := make(chan error, 1)
		go func() { done <- read() }()
		select {
		case err := <-done:
			if err == nil || !strings.Contains(err.Error(), pipe+" is not a file") {
				t.Errorf("%s: %v", name, err)
			}
		case <-time.After(20 * time.Second):
			t.Errorf("%s: reading blocks", name)
			w, err := os.OpenFile(pipe, os.O_RDWR, 0) // ends the blocked read
			if err != nil {
				t.Fatal(err)
			}
			<-done
			w.Close()
		}
	}
}
