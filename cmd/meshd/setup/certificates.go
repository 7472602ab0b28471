package setup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// certificateLines returns the settings that name the certificate files in a folder. Clients use
// these files by themselves only as long as the folder has no hosts.toml.
// It leaves out the files that are about to be deleted.
func certificateLines(dir string, deleted ...string) []string {
	return certificateLinesFrom(dir, dir, deleted...)
}

// dependsOnNames returns the note for a new hosts.toml that names the certificates in dir.
func dependsOnNames(registry, dir string) string {
	return "pulls from " + registry + " now depend on the names of the certificates in " + dir + ": run setup again when you add, rename or remove one"
}

// certificatesFor returns the settings for the hosts.toml of a registry's folder.
func certificatesFor(dir string) []string { return certificateLinesFrom(certificateFolder(dir), dir) }

// certificateFolder returns the folder with the certificates for a registry's folder dir. That is
// dir, unless dir belongs to containerd and has nothing of the user. Such a folder hides docker's
// folder from nerdctl and from containerd 2.2, so certificateFolder returns docker's folder if the
// user has one.
func certificateFolder(dir string) string {
	root, isContainerds := strings.CutSuffix(filepath.Dir(dir), defaultCertsDir)
	if !isContainerds || filepath.Base(dir) == defaultFolder {
		return dir
	}
	if !isOwnLink(dir) && (isUsersFolder(dir) || exists(filepath.Join(dir, caName))) {
		return dir
	}
	dockers := host{}.ownFolder(root+dockerCertsDir, registryOfFolder(filepath.Base(dir)))
	if !isUsersFolder(dockers) {
		return dir
	}
	return dockers
}

// certificateLinesFrom names the certificates in source for a hosts.toml in dir.
func certificateLinesFrom(source, dir string, deleted ...string) (lines []string) {
	var authorities, clients []string
	way, _ := filepath.Rel(dir, source)
	files, _ := os.ReadDir(source)
	for _, f := range files {
		if slices.Contains(deleted, f.Name()) {
			continue
		}
		switch name := filepath.Join(way, f.Name()); filepath.Ext(name) {
		case ".crt":
			authorities = append(authorities, strconv.Quote(name))
		case ".cert":
			key := strings.TrimSuffix(name, ".cert") + ".key"
			if !exists(filepath.Join(dir, key)) {
				key = name
			}
			clients = append(clients, fmt.Sprintf("[%q, %q]", name, key))
		}
	}
	if len(authorities) > 0 {
		lines = append(lines, "ca = ["+strings.Join(authorities, ", ")+"]")
	}
	if len(clients) > 0 {
		lines = append(lines, "client = ["+strings.Join(clients, ", ")+"]")
	}
	return lines
}

// certificateSettings matches the ca and client lines in setup's block. Its first group is the line
// before them.
var certificateSettings = regexp.MustCompile(`(?m)^(` + blockBegin + `|` + regexp.QuoteMeta(neverResolves) + `)\n((ca|client) = .*\n)*`)

// withCurrentCertificates returns the text of a hosts.toml that names the certificates which are in
// dir now. It changes only a file that is all setup's own.
func withCurrentCertificates(dir string, text []byte) []byte {
	if users, _ := cutBlock(text); len(users) > 0 {
		return text
	}
	lines := strings.Join(append(certificatesFor(dir), ""), "\n")
	return certificateSettings.ReplaceAll(text, []byte("${1}\n"+strings.ReplaceAll(lines, "$", "$$")))
}

// updateCertificateLines is called after a certificate was added to a folder, or removed from it.
func updateCertificateLines(dir string) error {
	file := filepath.Join(dir, hostsFile)
	old, err := readFile(file)
	text := withCurrentCertificates(dir, old)
	if err != nil || bytes.Equal(text, old) {
		return err
	}
	return writeFile(file, text, nil)
}

func hasClientCertificate(dir string) bool {
	return slices.ContainsFunc(certificateLines(dir), func(line string) bool { return strings.HasPrefix(line, "client ") })
}
