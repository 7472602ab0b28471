package daemons

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/meshd-project/meshd/internal/sudo"
)

// Login says which credentials a pull has.
type Login int

// The logins.
const (
	NoLogin     Login = iota
	StoredLogin       // whatever the client has
	MadeUpLogin       // an account that no registry has
)

const madeUpUser, madeUpPassword = "meshd-check", "made-up"

// Puller is a client that can be asked to pull an image.
type Puller interface {
	// Check returns an error unless the client works. Only then does a failed pull say something
	// about the client's route.
	Check(context.Context) error
	Pull(ctx context.Context, image string, login Login) error
}

// Program is docker, podman, nerdctl or crictl, with the arguments that come before its command.
type Program []string

// Check implements Puller.
func (p Program) Check(ctx context.Context) error {
	if p[0] == "docker" || p[0] == "crictl" {
		return p.run(ctx, nil, "version")
	}
	return p.run(ctx, nil, "info") // these print their version even if they cannot store an image
}

// Pull implements Puller.
func (p Program) Pull(ctx context.Context, image string, login Login) error {
	switch {
	case login == StoredLogin, login == NoLogin && p[0] == "crictl":
		return p.run(ctx, nil, "pull", image)
	case p[0] == "crictl":
		return p.run(ctx, nil, "pull", "--creds", madeUpUser+":"+madeUpPassword, image)
	}
	dir, err := os.MkdirTemp("", "meshd-check")
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotStarted, err)
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "config.json")
	config := map[string]any{"auths": authsWith(login, image)}
	if p[0] == "docker" {
		config["currentContext"] = linkDockersDaemons(dir)
	}
	text, _ := json.Marshal(config) // strings always marshal
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return fmt.Errorf("%w: %w", ErrNotStarted, err)
	}
	env := []string{"DOCKER_CONFIG=" + dir, "REGISTRY_AUTH_FILE=" + file, "DOCKER_AUTH_CONFIG=", "DOCKER_CONTENT_TRUST=0"}
	return p.run(ctx, env, "pull", image)
}

// ErrNotStarted means that the client has not even been asked to pull.
var ErrNotStarted = errors.New("no temporary file")

// ErrLean is the error of all methods of CRI in a lean build.
var ErrLean = errors.New("this is a lean build of meshd, which cannot ask containerd or CRI-O to pull")

// authsWith returns the logins of a config.json, for the registry of an image. There is one entry
// in any case, because docker would otherwise look for a credential helper.
func authsWith(login Login, image string) map[string]any {
	registry, _, _ := strings.Cut(image, "/")
	switch {
	case login == NoLogin:
		registry = "meshd.invalid"
	case registry == "docker.io":
		registry = "https://index.docker.io/v1/"
	}
	auth := base64.StdEncoding.EncodeToString([]byte(madeUpUser + ":" + madeUpPassword))
	return map[string]any{registry: map[string]string{"auth": auth}}
}

// linkDockersDaemons gives a new configuration folder the files by which docker reaches its
// daemons. It returns the user's current context.
func linkDockersDaemons(dir string) string {
	home, _ := os.UserHomeDir()
	own, _ := filepath.Abs(cmp.Or(os.Getenv("DOCKER_CONFIG"), filepath.Join(home, ".docker")))
	if sudo.IsCallers(own) { // root's docker does not get that folder
		return ""
	}
	for _, name := range []string{"contexts", "ca.pem", "cert.pem", "key.pem"} {
		if _, err := os.Stat(filepath.Join(own, name)); err == nil {
			_ = os.Symlink(filepath.Join(own, name), filepath.Join(dir, name)) // docker reports what it lacks
		}
	}
	var config struct{ CurrentContext string }
	text, _ := os.ReadFile(filepath.Join(own, "config.json"))
	_ = json.Unmarshal(text, &config) // then docker uses its default too
	return config.CurrentContext
}

// run runs the program. Its error is the last line that the program has printed.
func (p Program) run(ctx context.Context, env []string, args ...string) error {
	cmd := sudo.Command(ctx, p[0], slices.Concat(p[1:], args)...)
	cmd.Env = append(cmd.Env, env...)
	// The signal goes to credential helpers too, and lets the client clean up.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	var said strings.Builder
	cmd.Stderr = &said
	err := cmd.Run()
	if text := strings.TrimSpace(said.String()); err != nil && text != "" {
		return errors.New(text[strings.LastIndexByte(text, '\n')+1:])
	}
	return err
}

// DockerIsPodman reports whether the command docker is podman, or talks to podman's service.
func DockerIsPodman(ctx context.Context) bool {
	return strings.Contains(Output(ctx, "docker", "version"), "Podman Engine")
}
