// Package dockerconfig finds a registry's credentials in docker's config.json, or in podman's
// auth.json, which has the same format.
//
// Docker's own library looks for Docker Hub under only one of its names, and cannot stop a
// credential helper. helper.go runs these programs.
package dockerconfig

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/cli/cli/config/configfile"
	"github.com/docker/cli/cli/config/credentials"
	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/oci"
)

// maxFile is the maximum size of a config.json in bytes.
const maxFile = 1 << 20

// OwnFile returns the file with the logins of this process's user, "" if there is none. podman's
// files count only if docker has none.
func OwnFile() string {
	below := func(dir, file string) string {
		if dir == "" {
			return ""
		}
		return filepath.Join(dir, file)
	}
	home := os.Getenv("HOME")
	for _, file := range []string{
		below(cmp.Or(os.Getenv("DOCKER_CONFIG"), below(home, ".docker")), "config.json"),
		os.Getenv("REGISTRY_AUTH_FILE"),
		below(os.Getenv("XDG_RUNTIME_DIR"), "containers/auth.json"),
		below(cmp.Or(os.Getenv("XDG_CONFIG_HOME"), below(home, ".config")), "containers/auth.json"),
	} {
		if info, err := os.Stat(file); err == nil && !info.IsDir() {
			return file
		}
	}
	return ""
}

// Read is like Find, but reads the file first. It returns no credentials if path is "".
func Read(ctx context.Context, path, name string) (authn.AuthConfig, error) {
	if path == "" {
		return authn.AuthConfig{}, nil
	}
	text, err := fileperm.ReadText(path, maxFile)
	if err != nil {
		return authn.AuthConfig{}, err
	}
	return Find(ctx, path, text, name)
}

// Find returns the credentials for a REGISTRY[/REPOSITORY], which are empty if there are none. text
// is the content of the file at path. Errors contain no secret.
func Find(ctx context.Context, path string, text []byte, name string) (authn.AuthConfig, error) {
	file := configfile.New(path)
	if err := file.LoadFromReader(bytes.NewReader(text)); err != nil {
		return authn.AuthConfig{}, fmt.Errorf("%s is not a valid docker config.json", path) // err may quote a secret
	}
	ctx, cancel := context.WithTimeoutCause(ctx, HelperTimeout, ErrHelperTimeout)
	defer cancel()
	for _, key := range keysOf(file, name) {
		found, err := get(ctx, file, key)
		if errors.Is(err, errHelperFailed) {
			return found, fmt.Errorf("%s: %w for %s", path, err, key)
		}
		if err != nil || found != (authn.AuthConfig{}) {
			return found, err
		}
	}
	return authn.AuthConfig{}, nil
}

// keysOf returns the keys under which a file may have the credentials for a name, the best first:
// the repository, the key that docker writes, and then the other spellings of the registry.
func keysOf(file *configfile.ConfigFile, name string) []string {
	registry, repository, _ := strings.Cut(name, "/")
	registry = oci.Canonical(registry)
	usual := registry
	if registry == oci.DockerHub {
		usual = authn.DefaultAuthKey
	}
	keys := []string{usual}
	all := slices.Concat(slices.Sorted(maps.Keys(file.CredentialHelpers)), slices.Sorted(maps.Keys(file.AuthConfigs)))
	for _, key := range all {
		switch {
		case oci.Canonical(credentials.ConvertToHostname(key)) != registry, slices.Contains(keys, key):
		case repository != "" && (key == name || key == registry+"/"+repository):
			keys = slices.Insert(keys, 0, key)
		default:
			keys = append(keys, key)
		}
	}
	return keys
}

// get returns the credentials under one key. As with docker, DOCKER_AUTH_CONFIG overrides the file,
// and a credential helper overrides the file's passwords.
func get(ctx context.Context, file *configfile.ConfigFile, key string) (authn.AuthConfig, error) {
	helper, listed := file.CredentialHelpers[key]
	if !listed {
		helper = file.CredentialsStore
	}
	found, _ := configfile.New("").GetAuthConfig(key) // an empty file has no helper that could fail
	if found.Username == "" {
		found = file.AuthConfigs[key]
		if helper != "" && found.RegistryToken == "" {
			return askHelper(ctx, file.Filename, helper, key)
		}
	}
	return authn.AuthConfig{
		Username: found.Username, Password: found.Password,
		IdentityToken: found.IdentityToken, RegistryToken: found.RegistryToken,
	}, nil
}
