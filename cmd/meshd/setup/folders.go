package setup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/origin"
)

// The folder of a registry with a port has two spellings: HOST:PORT and HOST_PORT_.
var (
	portInFolder = regexp.MustCompile(`_([0-9]+)_$`)
	portInName   = regexp.MustCompile(`:([0-9]+)$`)
)

func registryOfFolder(name string) string { return portInFolder.ReplaceAllString(name, ":$1") }

// ownFolder returns the folder in certs that clients prefer for a registry. It may not exist.
func (h host) ownFolder(certs, registry string) string {
	if dir := filepath.Join(certs, portInName.ReplaceAllString(registry, "_${1}_")); h.files.hasFolder(dir) {
		return dir
	}
	return filepath.Join(certs, registry)
}

// folderInUse returns the folder whose settings apply to a registry, "" if there is none.
func (h host) folderInUse(dirs []string, registry string) string {
	for _, certs := range dirs {
		for _, dir := range []string{h.ownFolder(certs, registry), filepath.Join(certs, defaultFolder)} {
			if h.files.hasFolder(dir) {
				return dir
			}
		}
	}
	return ""
}

// registriesIn returns the registries that have a folder in one of dirs.
func registriesIn(dirs ...string) (names []string) {
	for _, certs := range dirs {
		folders, _ := os.ReadDir(certs)
		for _, f := range folders {
			name := registryOfFolder(f.Name())
			dir := filepath.Join(certs, f.Name())
			isRegistry := name != defaultFolder && origin.CheckHost(name) == nil
			if isRegistry && isFolder(dir) && !isOwnLink(dir) {
				names = append(names, name)
			}
		}
	}
	return sortedSet(names)
}

// checkNewFolders returns an error if a folder for a named registry would hide the user's _default.
func (h host) checkNewFolders(dirs ...string) error {
	for _, name := range h.named.list() {
		if dir := h.folderInUse(dirs, name); filepath.Base(dir) == defaultFolder && hasUsersSettings(dir) {
			return fmt.Errorf("a folder for %s would hide the settings in %s. Run this first: %s", name, dir, copyFolderCommand(dir, name))
		}
	}
	return nil
}

// hasUsersSettings reports whether a folder has certificates, or more in hosts.toml than setup's
// block.
func hasUsersSettings(dir string) bool {
	return len(certificateLines(dir)) > 0 || hasUsersText(filepath.Join(dir, hostsFile))
}

func copyFolderCommand(defaultDir, registry string) string {
	return "cp -aL " + shellWord(defaultDir) + " " + shellWord(filepath.Join(filepath.Dir(defaultDir), registry))
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// sortedSet returns all names of the lists, each once.
func sortedSet(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}

// isUsersFolder reports whether a folder exists and is not only setup's own work: it is empty, or a
// file in it, other than the node's CA and setup's copies, has more than setup's block.
func isUsersFolder(dir string) bool {
	files, err := os.ReadDir(dir)
	if err != nil {
		return exists(dir)
	}
	return len(files) == 0 || slices.ContainsFunc(files, func(f os.DirEntry) bool {
		if f.Name() == caName || hostmirrors.IsCopy(f.Name()) {
			return false
		}
		data, err := readTOML(filepath.Join(dir, f.Name()))
		rest, found := cutBlock(data)
		return err != nil || !found || len(bytes.TrimSpace(rest)) > 0
	})
}

// registryDirs returns the names of the registries for which the user has a folder in dir.
func registryDirs(dir string) []string {
	files, _ := os.ReadDir(dir)
	var names []string
	for _, f := range files {
		path := filepath.Join(dir, f.Name())
		isRegistry := f.Name() != defaultFolder && !strings.HasPrefix(f.Name(), ".")
		if isRegistry && isUsersFolder(path) && !isOwnLink(path) {
			names = append(names, f.Name())
		}
	}
	return names
}
