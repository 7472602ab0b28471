package harness

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// CranePull pulls an image with crane into an empty directory and checks every blob. env is for the
// environment of crane, such as a DOCKER_CONFIG with a login.
func CranePull(t testing.TB, mirror string, img *Image, env ...string) error {
	dir := filepath.Join(t.TempDir(), "crane")
	if _, err := RunWithEnv(env, Crane(t), "pull", "--insecure", "--platform=linux/amd64", "--format=oci", mirror+"/"+img.Repo+":"+img.Tag, dir); err != nil {
		return err
	}
	for _, b := range append(img.Blobs(), v1.Descriptor{Digest: img.Digest}) {
		if err := CheckFile(filepath.Join(dir, "blobs", "sha256", b.Digest.Hex), b.Digest); err != nil {
			return fmt.Errorf("crane from %s: %w", mirror, err)
		}
	}
	return nil
}

// SkopeoPull pulls an image with skopeo into an empty directory and checks every blob. args are
// further flags for `skopeo copy`.
func SkopeoPull(t testing.TB, mirror string, img *Image, args ...string) error {
	dir := filepath.Join(t.TempDir(), "skopeo")
	args = append([]string{"--insecure-policy", "copy", "--src-tls-verify=false"}, args...)
	_, err := Run("skopeo", append(args, "docker://"+mirror+"/"+img.Repo+":"+img.Tag, "dir:"+dir)...)
	if err != nil {
		return err
	}
	if err := CheckFile(filepath.Join(dir, "manifest.json"), img.Digest); err != nil {
		return fmt.Errorf("skopeo from %s: %w", mirror, err)
	}
	for _, b := range img.Blobs() {
		if err := CheckFile(filepath.Join(dir, b.Digest.Hex), b.Digest); err != nil {
			return fmt.Errorf("skopeo from %s: %w", mirror, err)
		}
	}
	return nil
}

// PodmanPull pulls an image with podman into an empty storage and checks the digest of its
// configuration. podman logs in with user and password, unless user is "".
func (g Generation) PodmanPull(t testing.TB, mirror string, img *Image, user, password string) error {
	t.Helper()
	dir, err := os.MkdirTemp("", "meshd-e2e-podman-")
	Must(t, err)
	defer os.RemoveAll(dir)
	args := []string{"--root", dir + "/root", "--runroot", dir + "/run", "--storage-driver", "vfs", "--cgroup-manager", "cgroupfs", "pull", "-q", "--tls-verify=false"}
	if user != "" {
		args = append(args, "--creds", user+":"+password)
	}
	out, err := Run(g.Program(t, "podman"), append(args, mirror+"/"+img.Repo+":"+img.Tag)...)
	if err == nil && !strings.Contains(out, img.Manifest.Config.Digest.Hex) {
		err = fmt.Errorf("podman has %s, want %v", out, img.Manifest.Config.Digest)
	}
	return err
}

// HTTPPull gets the manifest of an image and then one blob after the other with plain HTTP
// requests, and checks every digest.
func HTTPPull(ctx context.Context, mirror string, img *Image) error {
	base := "http://" + mirror + "/v2/" + img.Repo
	if _, err := Fetch(ctx, base+"/manifests/"+img.Tag, img.Digest); err != nil {
		return err
	}
	for _, b := range img.Blobs() {
		if _, err := Fetch(ctx, base+"/blobs/"+b.Digest.String(), b.Digest); err != nil {
			return err
		}
	}
	return nil
}

// ClientTimeout ends a client that hangs. On a busy machine dockerd needs minutes for an image of
// 110 layers.
const ClientTimeout = 10 * time.Minute

// Run runs a program and returns what it prints, standard error included.
func Run(name string, args ...string) (string, error) {
	return RunWithEnv(nil, name, args...)
}

// RunWithEnv is like Run, but adds env, a list of NAME=VALUE, to the environment of the program.
func RunWithEnv(env []string, name string, args ...string) (string, error) {
	return RunWithin(ClientTimeout, env, name, args...)
}

// RunWithin is RunWithEnv with a time limit other than ClientTimeout.
func RunWithin(limit time.Duration, env []string, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", filepath.Base(name), strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// CheckFile returns an error unless the file has the SHA-256 want.
func CheckFile(path string, want v1.Hash) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return err
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != want.Hex {
		return fmt.Errorf("%s has sha256:%s, want %v", path, got, want)
	}
	return nil
}
