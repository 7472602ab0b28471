package hostmirrors

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/meshd-project/meshd/internal/fileperm"
)

// proxyCA is the file in certs.d/HOST with which clients trust meshd's own proxy.
const proxyCA = "meshd.crt"

// No runtime reads a file with this suffix unless a hosts.toml names it.
const copyPrefix, copySuffix = "meshd-", ".copy"

// CopyName returns the name of the copy that setup makes of a certificate or a key.
func CopyName(original string) string { return copyPrefix + original + copySuffix }

// IsCopy reports whether a file's name is one that CopyName returns.
func IsCopy(name string) bool {
	return strings.HasPrefix(name, copyPrefix) && strings.HasSuffix(name, copySuffix)
}

// Access says how the runtimes of this host connect to a registry itself. It leaves out their
// client certificates: with these, the node would give protected images to every client.
type Access struct {
	CAs       []string // files with certificate authorities
	Unchecked bool     // any certificate is accepted
	HTTP      bool     // the registry may lack TLS
}

// IsInsecure reports whether the runtimes accept less than TLS with a valid certificate.
func (a Access) IsInsecure() bool { return a.Unchecked || a.HTTP }

// Access returns the settings of all runtimes for a registry. It reads them at each call, and
// leaves out the files that this process cannot read. registry has to be a valid host name.
func (f Files) Access(registry string) Access {
	var a Access
	for _, path := range f.certificateFolders() {
		for _, folder := range foldersOf(registry) {
			a.addFolder(filepath.Join(path, folder))
		}
		if dir, ok := hostsFolder(path, registry); ok {
			a.addHosts(dir, registry)
		}
	}
	slices.Sort(a.CAs)
	a.CAs = slices.DeleteFunc(slices.Compact(a.CAs), func(file string) bool {
		return filepath.Base(file) == proxyCA || !isReadable(file)
	})
	return a
}

// Of returns the files that a runtime reads.
func (f Files) Of(r Runtime) Files {
	f.Paths = r.places(f.Paths)
	return f
}

// certificateFolders returns the folders in Paths. With docker/certs.d it returns
// containers/certs.d, because podman and CRI-O read both.
func (f Files) certificateFolders() []string {
	folders := slices.DeleteFunc(slices.Clone(f.Paths), isDaemonFile)
	for _, path := range Docker.places(folders) {
		folders = append(folders, filepath.Join(path, "..", "..", "containers", "certs.d"))
	}
	return folders
}

// addFolder adds the CAs in a folder, which the runtimes know by their extension.
func (a *Access) addFolder(dir string) {
	entries, _ := os.ReadDir(dir) // most registries have no folder
	for _, entry := range entries {
		file := filepath.Join(dir, entry.Name())
		if filepath.Ext(file) == ".crt" {
			a.CAs = append(a.CAs, file)
		}
	}
}

// addHosts adds the entries of the hosts.toml in dir that are the registry itself.
func (a *Access) addHosts(dir, registry string) {
	var file hostsTOML
	text, err := readHosts(dir)
	if err != nil || toml.Unmarshal(text, &file) != nil {
		return
	}
	for _, key := range hostKeys(text) {
		a.addEntry(dir, registry, key, file.Host[key])
	}
	a.addEntry(dir, registry, cmp.Or(file.Server, registry), file.hostTable)
}

func (a *Access) addEntry(dir, registry, key string, t hostTable) {
	_, u := mirrorAt(key)
	if !isRegistry(u, registry) {
		return
	}
	if t.can("pull") {
		a.Unchecked = a.Unchecked || t.SkipVerify
		a.HTTP = a.HTTP || u.Scheme == "http"
	}
	for _, file := range filesIn(dir, t.CA) {
		if IsCopy(filepath.Base(file)) {
			a.addFolder(dir) // a copy may be outdated
		} else {
			a.CAs = append(a.CAs, file)
		}
	}
}

// filesIn returns the files that a value of the hosts.toml in dir names.
func filesIn(dir string, value any) (files []string) {
	for _, element := range asList(value) {
		file, _ := element.(string)
		switch {
		case filepath.IsAbs(file):
			files = append(files, file)
		case file != "":
			files = append(files, filepath.Join(dir, file))
		}
	}
	return files
}

func asList(value any) []any {
	if list, ok := value.([]any); ok {
		return list
	}
	return []any{value}
}

func isReadable(file string) bool {
	_, err := fileperm.ReadText(file, maxFile)
	return err == nil
}
