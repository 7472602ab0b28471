package setup

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/user"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/fileperm"
)

const dockerConfig = ".docker/config.json"

// logins has an Authorization header for each REGISTRY[/PATH] at which somebody is logged in. The
// header is "" if the file has no password, as with a credential helper. Such logins often expire.
type logins map[string]string

// readLogins reads files such as docker's config.json. The first file with a login counts. It skips
// files that it cannot read, and runs no credential helper.
func readLogins(files ...string) logins {
	found := logins{}
	for _, file := range slices.Backward(files) {
		var config struct {
			Auths       map[string]struct{ Auth, Username, Password, IdentityToken string }
			CredHelpers map[string]string
		}
		text, _ := fileperm.ReadText(file, maxFile)
		_ = json.Unmarshal(text, &config)
		for _, server := range slices.Sorted(maps.Keys(config.Auths)) {
			entry := config.Auths[server]
			if entry.Auth == "" && entry.Password != "" {
				entry.Auth = base64.StdEncoding.EncodeToString([]byte(entry.Username + ":" + entry.Password))
			}
			name := path.Join(splitRegistry(server))
			found[name] = ""
			if entry.Auth != "" && entry.IdentityToken == "" {
				found[name] = "Basic " + entry.Auth
			}
		}
		for server := range config.CredHelpers {
			found[path.Join(splitRegistry(server))] = ""
		}
	}
	return found
}

// registries returns the registries of the logins. nerdctl stores each login as HOST and HOST:443.
func (l logins) registries() []string {
	return slices.DeleteFunc(registriesOf(slices.Collect(maps.Keys(l))), func(registry string) bool {
		host, hasPort := strings.CutSuffix(registry, ":443")
		_, isDuplicate := l[host]
		return hasPort && isDuplicate
	})
}

// registriesOf returns the registry with which each name or URL begins.
func registriesOf(names []string) (registries []string) {
	for _, name := range names {
		registry, _ := splitRegistry(name)
		registries = append(registries, registry)
	}
	return sortedSet(registries)
}

// ownDockerConfigs returns the config.json of this user, and of the user who has run sudo.
func ownDockerConfigs() []string {
	home, _ := os.UserHomeDir()
	files := []string{filepath.Join(cmp.Or(os.Getenv("DOCKER_CONFIG"), home+"/.docker"), "config.json")}
	if u, err := user.Lookup(os.Getenv("SUDO_USER")); err == nil {
		files = append(files, filepath.Join(u.HomeDir, dockerConfig))
	}
	return files
}

// dockerConfigs returns the config.json of all users, such as that of a CI runner.
func (h host) dockerConfigs() []string {
	files := h.paths(ownDockerConfigs())
	for _, home := range []string{"/root", "/home/*", "/var/lib/*"} {
		found, _ := filepath.Glob(h.path(filepath.Join(home, dockerConfig)))
		files = append(files, found...)
	}
	return files
}

// podmanAuthFiles returns the files with this user's logins, in the order of
// containers-auth.json(5).
func (h host) podmanAuthFiles() []string {
	if file := os.Getenv("REGISTRY_AUTH_FILE"); file != "" {
		return h.paths([]string{file})
	}
	session := fmt.Sprintf("/run/containers/%d/auth.json", os.Geteuid())
	if dir := os.Getenv("XDG_RUNTIME_DIR"); dir != "" {
		session = filepath.Join(dir, "containers/auth.json")
	}
	config, _ := os.UserConfigDir()
	return h.paths([]string{session, filepath.Join(config, "containers/auth.json"), ownDockerConfigs()[0]})
}
