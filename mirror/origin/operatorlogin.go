package origin

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/docker/cli/cli/config"
	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/runtimes/dockerconfig"
)

// DockerCredentials as Registry.Credentials means the docker configuration of the user that runs
// meshd.
const DockerCredentials = "docker"

// maxCredentials is the maximum size of a credentials file in bytes.
const maxCredentials = 1 << 20

// Authorization returns the Authorization header with the operator's own credentials for a
// registry, "" if none are configured. It reads them each time, with docker's credential helper if
// there is one, which is stopped when ctx ends. This package never sends them by itself: the
// caller must make sure that they give no client access to content that the registry would refuse
// to that client. Errors contain no secret.
func (c *Client) Authorization(ctx context.Context, registry string) (string, error) {
	ep, err := c.endpoint(registry)
	if err != nil {
		return "", err
	}
	if ep.settings.Credentials == "" {
		return "", nil
	}
	header, err := ReadCredentials(ctx, ep.settings.Credentials, ep.name)
	if err != nil {
		return "", fmt.Errorf("credentials of %s: %w", ep.name, err)
	}
	c.guardCredentials(ep, header)
	return header, nil
}

// modifiedAt returns when the file with credentials was written, or zero if that is unknown.
func modifiedAt(source string) time.Time {
	if source == DockerCredentials {
		source = dockerconfig.OwnFile()
	}
	info, err := os.Stat(source)
	if err != nil || info.ModTime().After(time.Now()) {
		return time.Time{}
	}
	return info.ModTime()
}

// ReadCredentials returns the Authorization header from a file with USER:PASSWORD, a config.json,
// or docker's configuration.
func ReadCredentials(ctx context.Context, source, registry string) (string, error) {
	if _, err := name.NewRegistry(registry); err != nil {
		return "", fmt.Errorf("%w: registry %q", ErrReference, registry)
	}
	if source == DockerCredentials {
		return ReadDockerLogin(ctx, dockerconfig.OwnFile(), registry)
	}
	data, err := fileperm.ReadCredentials(source, maxCredentials)
	if err != nil {
		return "", err
	}
	if data = bytes.TrimSpace(data); !bytes.HasPrefix(data, []byte("{")) {
		return fromLine(source, string(data))
	}
	found, err := dockerconfig.Find(ctx, source, data, registry)
	if err != nil {
		return "", err
	}
	if found == (authn.AuthConfig{}) {
		return "", fmt.Errorf("%s has no credentials for %s", source, registry)
	}
	return header(found)
}

// ReadDockerLogin returns the Authorization header from a user's own config.json, "" if that user
// is not logged in at the registry.
func ReadDockerLogin(ctx context.Context, path, registry string) (string, error) {
	found, err := dockerconfig.Read(ctx, path, registry)
	if err != nil {
		return "", err
	}
	return header(found)
}

// maxToken is the maximum size of a file with a token in bytes.
const maxToken = 4 << 10

// ReadToken returns the Authorization header from a file with a token, as the hub for models takes it.
func ReadToken(path string) (string, error) {
	token, err := fileperm.ReadCredentials(path, maxToken)
	if err != nil {
		return "", err
	}
	return "Bearer " + strings.TrimSpace(string(token)), nil
}

// CheckCredentials returns the error that Authorization would return for the file with the
// credentials of r. It runs no credential helper, and takes for granted that one would work.
func CheckCredentials(ctx context.Context, r Registry) error {
	if r.Credentials == DockerCredentials {
		return nil
	}
	data, _ := fileperm.ReadCredentials(r.Credentials, maxCredentials) // ReadCredentials reports the error
	if file, err := config.LoadFromReader(bytes.NewReader(data)); err == nil && (file.CredentialsStore != "" || len(file.CredentialHelpers) > 0) {
		return nil
	}
	_, err := ReadCredentials(ctx, r.Credentials, r.Host)
	return err
}

// fromLine reads USER:PASSWORD. source is the file's name, for errors.
func fromLine(source, line string) (string, error) {
	user, password, ok := strings.Cut(line, ":")
	if !ok || user == "" || strings.ContainsFunc(line, unicode.IsControl) {
		return "", fmt.Errorf("%s: want one line USER:PASSWORD, or docker's config.json", source)
	}
	return header(authn.AuthConfig{Username: user, Password: password})
}

// header returns the Authorization header for the credentials a, "" if they are empty.
func header(a authn.AuthConfig) (string, error) {
	switch {
	case a.RegistryToken != "":
		return "Bearer " + a.RegistryToken, nil
	case a.IdentityToken != "":
		return "", errors.New("identity tokens are not supported: log in with a name and a password or an access token")
	case a.Username != "" || a.Password != "":
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(a.Username+":"+a.Password)), nil
	}
	return "", nil
}
