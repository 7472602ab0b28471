package setup

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The clients read registries.conf and the drop-ins in these directories. podman 6 and its siblings
// read them below usr/share/containers too, and use a file there unless etc/containers has one of
// the same name (containers-registries.conf.d(5)).
var (
	containersDirs = []string{"etc/containers", "usr/share/containers"}
	dropIns        = []string{
		"registries.conf.d/*.conf", "registries.rootful.conf.d/*.conf",
		"registries.rootless.conf.d/*.conf", "registries.rootless.conf.d/*/*.conf",
	}
)

// registryEntry is a table [[registry]].
type registryEntry struct {
	Prefix string // HOST[:PORT][/PATH], or *.DOMAIN
	registrySource
	Blocked            bool
	Mirror             []registrySource
	MirrorByDigestOnly bool `toml:"mirror-by-digest-only"`

	file string // "" if there is no such table
}

// registrySource is a registry or a mirror.
type registrySource struct {
	Location       string
	Insecure       bool
	PullFromMirror string `toml:"pull-from-mirror"`
}

// configuredRegistries are entries by prefix.
type configuredRegistries map[string]registryEntry

// forUser returns the host on which setup changes only this user's settings of podman.
func (h host) forUser() host {
	home, _ := os.UserHomeDir()
	h.userDir = h.path(filepath.Join(home, ".config/containers"))
	return h
}

func (h host) usersRegistriesFile() string {
	return filepath.Join(h.forUser().userDir, "registries.conf")
}

// hasUsersRegistries reports whether this user's podman needs a setup of its own, or has one.
func (h host) hasUsersRegistries() bool {
	user := h.forUser()
	if target(user.userDir) == target(h.path(containersDirs[0])) {
		return false // it is a link
	}
	return exists(h.usersRegistriesFile()) || exists(user.ownRegistriesFile(registriesOwn)) || exists(user.ownRegistriesFile(registriesOverride))
}

func (h host) ownRegistriesFile(name string) string {
	if h.userDir != "" {
		return filepath.Join(h.userDir, "registries.conf.d", name)
	}
	return h.path(filepath.Join(registriesDir, name))
}

// ownEntries returns the entries in one of setup's files.
func (h host) ownEntries(name string) configuredRegistries {
	entries := configuredRegistries{}
	text, _ := h.files.read(h.ownRegistriesFile(name))
	_ = entries.add(h.ownRegistriesFile(name), text) // the edit reports errors
	return entries
}

// readConfigured returns the registries that other files configure, and those that somebody has
// added to meshd's own files.
func readConfigured(h host) (configuredRegistries, error) {
	configured := configuredRegistries{}
	for _, file := range registriesFiles(h) {
		data, err := readTOML(file)
		if err != nil {
			return nil, err
		}
		if name := filepath.Base(file); name == registriesOwn || name == registriesOverride {
			data, _ = cutBlock(data)
		}
		if err := configured.add(file, data); err != nil {
			return nil, err
		}
	}
	return configured, nil
}

// registriesFiles returns the files that configure registries, for root or for any other user. A
// link to /dev/null only hides the file of the same name in a later directory.
func registriesFiles(h host) []string {
	var out []string
	seen := map[string]bool{} // paths below one of containersDirs
	for _, dir := range h.settingsDirs(exists(h.usersRegistriesFile())) {
		files := []string{filepath.Join(dir, "registries.conf")}
		for _, pattern := range dropIns {
			found, _ := filepath.Glob(filepath.Join(dir, pattern)) // all patterns are valid
			files = append(files, found...)
		}
		for _, file := range files {
			name := strings.TrimPrefix(file, dir)
			if seen[name] || !exists(file) {
				continue
			}
			seen[name] = true
			if target(file) != os.DevNull {
				out = append(out, file)
			}
		}
	}
	return out
}

// settingsDirs returns the directories that the clients read, the most important first. A user's
// own directory comes before those of the system, or replaces them.
func (h host) settingsDirs(replaced bool) []string {
	switch {
	case h.userDir == "":
		return h.paths(containersDirs)
	case replaced:
		return []string{h.userDir}
	}
	return append([]string{h.userDir}, h.paths(containersDirs)...)
}

// add adds the registries of one file, in the current format and in that of version 1.
func (c configuredRegistries) add(file string, data []byte) error {
	type list struct{ Registries []string }
	var conf struct {
		Registry   []registryEntry
		Registries struct{ Insecure, Block list }
	}
	if err := unmarshalTOML(file, data, &conf); err != nil {
		return err
	}
	for _, name := range conf.Registries.Insecure.Registries {
		conf.Registry = append(conf.Registry, registryEntry{Prefix: name, registrySource: registrySource{Insecure: true}})
	}
	for _, name := range conf.Registries.Block.Registries {
		conf.Registry = append(conf.Registry, registryEntry{Prefix: name, Blocked: true})
	}
	for _, e := range conf.Registry {
		e.Prefix = strings.ToLower(strings.TrimRight(cmp.Or(e.Prefix, e.Location), "/"))
		e.file = file
		c.put(e)
	}
	return nil
}

// put adds an entry, unless a file that the clients read later has one with the same prefix.
func (c configuredRegistries) put(e registryEntry) {
	order := func(file string) string {
		if !strings.Contains(file, ".conf.d/") {
			return "" // the main file comes before the drop-ins
		}
		return filepath.Base(file)
	}
	if order(e.file) >= order(c[e.Prefix].file) {
		c[e.Prefix] = e
	}
}

// entry returns the entry that applies to a name: the one with the longest prefix.
func (c configuredRegistries) entry(name string) (found registryEntry) {
	for _, prefix := range slices.Sorted(maps.Keys(c)) {
		if covers(prefix, strings.ToLower(name)) && len(prefix) >= len(found.Prefix) {
			found = c[prefix]
		}
	}
	return found
}

// covers reports whether the clients apply the settings of a prefix to a registry.
func covers(prefix, name string) bool {
	if domain, wildcard := strings.CutPrefix(prefix, "*"); wildcard {
		host, _, _ := strings.Cut(name, "/")
		host, _, _ = strings.Cut(host, ":")
		return strings.HasSuffix(host, domain)
	}
	rest, ok := strings.CutPrefix(name, prefix)
	endsAtBoundary := rest == "" || rest[0] == '/' || rest[0] == ':'
	return ok && endsAtBoundary
}
