package setup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/meshd-project/meshd/cmd/meshd/cli"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// certificatesCommand is `meshd setup certificates`, which a timer runs. It changes only the files
// that setup has written, and needs no node.
type certificatesCommand struct {
	CertsDir string `placeholder:"DIR" help:"A further directory that you have given to setup as --certs-dir."`
	DryRun   bool   `help:"Show the changes without making them."`
	Root     string `default:"/" placeholder:"DIR" help:"Directory to treat as the host's root."`
}

// Run updates the system's clients if this is root, or else this user's docker. It prints nothing
// if all is current.
func (cmd *certificatesCommand) Run(std cli.Streams) error {
	c := common{DryRun: cmd.DryRun}
	_, err := c.updateCertificates(std, host{root: cmd.Root}.hostsFiles(cmd.CertsDir))
	return err
}

// updateCertificates makes some hosts.toml files and their copies follow the user's certificates.
// A fault in one file does not stop the others.
func (c *common) updateCertificates(std cli.Streams, files []string) (made []edit, err error) {
	for _, file := range files {
		edits, fault := c.updateCertificatesOf(std, file)
		made = append(made, edits...)
		err = errors.Join(err, fault)
	}
	return made, err
}

func (c *common) updateCertificatesOf(std cli.Streams, file string) ([]edit, error) {
	update := func(old []byte) ([]byte, error) { return withCurrentCertificates(filepath.Dir(file), old), nil }
	edits, err := c.edits([]part{{path: file, add: update, noBackup: true}})
	if err != nil {
		return nil, err
	}
	if err := c.checkPermission(std, edits); err != nil {
		return nil, err
	}
	for _, e := range edits {
		if err := c.makeEdit(std, e); err != nil {
			return nil, err
		}
	}
	return edits, nil
}

// certificateLines returns the settings that name setup's copies of the certificates in a folder.
// Clients use the certificates by themselves only as long as the folder has no hosts.toml.
// It leaves out the files that are about to be deleted.
func certificateLines(dir string, deleted ...string) (lines []string) {
	var authorities, clients []string
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		name := f.Name()
		if slices.Contains(deleted, name) || !isFile(filepath.Join(dir, name)) {
			continue
		}
		switch filepath.Ext(name) {
		case ".crt":
			authorities = append(authorities, strconv.Quote(hostmirrors.CopyName(name)))
		case ".cert":
			key := strings.TrimSuffix(name, ".cert") + ".key"
			if !isFile(filepath.Join(dir, key)) {
				key = name
			}
			clients = append(clients, fmt.Sprintf("[%q, %q]", hostmirrors.CopyName(name), hostmirrors.CopyName(key)))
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

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// certificatesFor returns the settings for the hosts.toml of a registry's folder.
func certificatesFor(dir string) []string { return certificateLines(certificateFolder(dir)) }

// certificateFolder returns the folder with the certificates for a registry's folder dir. That is
// dir, unless dir belongs to containerd and has nothing of the user. Such a folder hides docker's
// folder from nerdctl and from containerd 2.2, so certificateFolder returns docker's folder if the
// user has one.
func certificateFolder(dir string) string {
	if isOwnLink(dir) {
		dir = target(dir)
	}
	root, isContainerds := strings.CutSuffix(filepath.Dir(dir), defaultCertsDir)
	if !isContainerds || filepath.Base(dir) == defaultFolder {
		return dir
	}
	if isUsersFolder(dir) || exists(filepath.Join(dir, caName)) {
		return dir
	}
	dockers := host{}.ownFolder(root+dockerCertsDir, registryOfFolder(filepath.Base(dir)))
	if !isUsersFolder(dockers) {
		return dir
	}
	return dockers
}

const certificateLine = `(?:(?:ca|client) = .*\n)`

// These match ca and client lines in setup's block. The first group is the line before them.
var (
	// ownSettings matches those of the registry and of the table for builds, even if there are none,
	// and those of dockerd's mirrors.
	ownSettings = regexp.MustCompile(`(?m)^(` + blockBegin + `\n|` + regexp.QuoteMeta(neverResolves) + `\n)` + certificateLine + `*|^` + certificateLine + `+`)
	// buildSettings matches only those of the table for builds.
	buildSettings = regexp.MustCompile(`(?m)^(` + regexp.QuoteMeta(neverResolves) + `\n)` + certificateLine + `*`)
	// leadingSettings matches a block that setup wrote when the file was all its own.
	leadingSettings = regexp.MustCompile(`^` + blockBegin + `\n` + certificateLine)
)

// withCurrentCertificates returns the text of a hosts.toml whose block names the certificates that
// are in dir now. If the user has written the file, the block only repeats the user's settings.
func withCurrentCertificates(dir string, text []byte) []byte {
	users, _ := cutBlock(text)
	return changeBlock(text, func(written []byte) []byte {
		if len(users) == 0 || leadingSettings.Match(written) {
			return replaceSettings(ownSettings, written, certificatesFor(dir))
		}
		namesNoFile := func(line string) bool { return strings.HasPrefix(line, "skip_verify") }
		return replaceSettings(buildSettings, written, slices.DeleteFunc(firstTLSSettings(users), namesNoFile))
	})
}

func replaceSettings(settings *regexp.Regexp, text []byte, lines []string) []byte {
	joined := strings.Join(append(lines, ""), "\n")
	return settings.ReplaceAll(text, []byte("${1}"+strings.ReplaceAll(joined, "$", "$$")))
}

// hasOldCertificates reports whether a hosts.toml that is all setup's own, or a copy that it names,
// is behind the user's certificates.
func hasOldCertificates(dir string, text []byte) bool {
	if users, _ := cutBlock(text); len(users) > 0 {
		return false
	}
	copies, _ := copyEdits(dir, text)
	return !bytes.Equal(withCurrentCertificates(dir, text), text) || slices.ContainsFunc(copies, edit.changes)
}

func hasClientCertificate(dir string) bool {
	return slices.ContainsFunc(certificateLines(dir), func(line string) bool { return strings.HasPrefix(line, "client ") })
}
