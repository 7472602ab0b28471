package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/safetext"
	"github.com/meshd-project/meshd/mirror/origin"
)

// namedFlags are the flags for single registries of the clients that read hosts.toml.
type namedFlags struct {
	Registry    []string `sep:"," placeholder:"HOST" help:"Registry that needs more than the plain setup: a login, or settings of its own. Later runs of setup keep it. May be repeated."`
	Credentials string   `placeholder:"FILE|docker" help:"Login with which all users of the client pull from --registry through meshd: a file with USER:PASSWORD, a config.json, or 'docker' for the login that docker has stored."`
}

// namedRegistries are those of --registry, each with the Authorization header of --credentials or
// "".
type namedRegistries map[string]string

func (n namedRegistries) list() []string { return slices.Sorted(maps.Keys(n)) }

func (n namedRegistries) has(registry string) bool {
	_, ok := n[registry]
	return ok
}

// read checks the flags and, unless undo is set, reads the credentials.
func (f namedFlags) read(ctx context.Context, undo bool) (namedRegistries, error) {
	if f.Credentials != "" && len(f.Registry) == 0 {
		return nil, cli.Usagef("--credentials needs --registry HOST")
	}
	named := namedRegistries{}
	for _, arg := range f.Registry {
		name, path := splitRegistry(arg)
		if !isRegistryName(name) || path != "" {
			return nil, cli.Usagef("--registry %q: want HOST or HOST:PORT, as in the names of its images", hideSecrets([]byte(arg)))
		}
		named[name] = ""
		if f.Credentials == "" || undo {
			continue
		}
		login, err := readLogin(ctx, f.Credentials, name)
		if errors.Is(err, fs.ErrNotExist) && strings.Contains(f.Credentials, ":") {
			return nil, cli.Usagef("--credentials: want the name of a file, not the password itself")
		}
		if err != nil {
			return nil, cli.Usagef("--credentials: %w", err)
		}
		named[name] = login
	}
	return named, nil
}

// readLogin returns the Authorization header for a registry. Under sudo, "docker" also means the
// login of the user who has run sudo, if root has none.
func readLogin(ctx context.Context, source, registry string) (string, error) {
	login, err := origin.ReadCredentials(ctx, source, registry)
	files := ownDockerConfigs()
	callerHasFile := len(files) > 1 && exists(files[1])
	if err == nil && login == "" && callerHasFile {
		login, err = origin.ReadDockerLogin(ctx, files[1], registry)
	}
	if err != nil {
		return "", err
	}
	if login == "" {
		return "", fmt.Errorf("setup finds no password for %[1]s: run `docker login %[1]s` as the user who runs setup, or name a file with USER:PASSWORD", registry)
	}
	return login, nil
}

// printPrice warns that all users of a client will pull with these logins.
func (n namedRegistries) printPrice(w io.Writer, client string) {
	for _, registry := range n.list() {
		if n[registry] != "" {
			safetext.Fprintf(w, "note: all users of this %s pull from %s with %s, even without a login of their own\n", client, registry, accountOf(n[registry]))
		}
	}
}

// warnOfExpiry says which logins will not last. source is the value of --credentials.
func (n namedRegistries) warnOfExpiry(w io.Writer, source string) {
	files := []string{source}
	if source == origin.DockerCredentials {
		files = ownDockerConfigs()
	}
	const then = "Its private pulls then bypass the mesh, or fail without a login of their own, until you run this command again"
	for _, registry := range n.list() {
		switch stored, listed := readLogins(files...)[registry]; {
		case n[registry] == "":
		case expiresSoon(n[registry]):
			safetext.Fprintf(w, "warning: the login for %s will expire soon, often within hours. %s\n", registry, then)
		case listed && stored == "":
			safetext.Fprintf(w, "warning: the login for %s is from a credential helper, so it may expire within hours. %s\n", registry, then)
		}
	}
}

// accountOf names the account in an Authorization header.
func accountOf(login string) string {
	user, password := splitLogin(login)
	if user == "" || password == "" {
		return "that account"
	}
	return fmt.Sprintf("the account %q", user)
}

// splitRegistry returns the registry in a name or URL, as images name it, and the path after it.
func splitRegistry(s string) (registry, path string) {
	s = strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(s), "https://"), "http://")
	registry, path, _ = strings.Cut(s, "/")
	registry = oci.Canonical(registry)
	if api := strings.TrimSuffix(path, "/"); api == "v1" || api == "v2" {
		path = ""
	}
	return registry, path
}

// isRegistryName reports whether clients take the first element of an image's name for a registry.
func isRegistryName(name string) bool {
	return origin.CheckHost(name) == nil && (strings.ContainsAny(name, ".:") || name == "localhost")
}

func sameRegistry(a, b string) bool {
	return strings.EqualFold(strings.TrimSuffix(a, ":443"), strings.TrimSuffix(b, ":443"))
}

// withNamed returns the host with the registries of the flags. withAccount has the registries that
// got a login or the proxy from an earlier setup. If --undo names only some of them, the others
// still need the setup. Then withNamed turns the undo into a setup that drops the named
// registries.
func (c *common) withNamed(ctx context.Context, notes io.Writer, h host, f namedFlags, withAccount []string) (host, error) {
	named, err := f.read(ctx, c.Undo)
	switch others := slices.DeleteFunc(withAccount, named.has); {
	case !c.Undo:
		h.named = named
		named.warnOfExpiry(notes, f.Credentials)
	case len(named) > 0 && len(others) > 0:
		h.dropped = named
		c.Undo = false
	case len(named) > 0:
		fmt.Fprintln(notes, "note: no other registry has a login or the proxy, so this undoes the whole setup. A plain setup brings public pulls back into the mesh")
	}
	return h, err
}

// withLogin returns the registries for which setup has written a login into one of dirs.
func (h host) withLogin(dirs ...string) (registries []string) {
	for _, certs := range dirs {
		for _, registry := range registriesIn(certs) {
			if h.hostsOf(certs, registry).login != "" {
				registries = append(registries, registry)
			}
		}
	}
	return registries
}
