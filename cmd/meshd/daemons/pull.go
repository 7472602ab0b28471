package daemons

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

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
	// Check returns an error unless the client works, so that a failed pull says something about
	// its route.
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
		return err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "config.json")
	if err := os.WriteFile(file, configWith(login, image), 0o600); err != nil {
		return err
	}
	env := []string{"DOCKER_CONFIG=" + dir, "REGISTRY_AUTH_FILE=" + file, "DOCKER_AUTH_CONFIG="}
	if p[0] == "docker" { // the user's own config.json may name the daemon
		env = append(env, dockerEndpoint(ctx)...)
	}
	return p.run(ctx, env, "pull", image)
}

// configWith returns a config.json with a login for the registry of an image. It has one entry in
// any case, because docker would otherwise look for a credential helper.
func configWith(login Login, image string) []byte {
	registry, _, _ := strings.Cut(image, "/")
	switch {
	case login == NoLogin:
		registry = "meshd.invalid"
	case registry == "docker.io":
		registry = "https://index.docker.io/v1/"
	}
	auth := base64.StdEncoding.EncodeToString([]byte(madeUpUser + ":" + madeUpPassword))
	text, _ := json.Marshal(map[string]any{"auths": map[string]any{registry: map[string]string{"auth": auth}}})
	return text
}

// dockerEndpoint returns the variables that name the daemon of docker's current context.
func dockerEndpoint(ctx context.Context) []string {
	host := strings.TrimSpace(Output(ctx, "docker", "context", "inspect", "--format", "{{.Endpoints.docker.Host}}"))
	if host == "" {
		return nil
	}
	return []string{"DOCKER_HOST=" + host, "DOCKER_CONTEXT="}
}

// run runs the program. Its error is the last line that the program has printed.
func (p Program) run(ctx context.Context, env []string, args ...string) error {
	cmd := sudo.Command(ctx, p[0], slices.Concat(p[1:], args)...)
	cmd.Env = append(cmd.Env, env...)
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
