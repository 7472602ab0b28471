// Package hostmirrors reads which registry mirrors containerd and docker have on this host. The node
// reads through the mirrors that they list after meshd, and `meshd setup` puts meshd before the
// mirrors that the node can use. So a pull asks the same mirrors in the same order as without meshd.
//
// Only files name mirrors, never a request: a mirror decides what a tag names. A request only shows
// which runtime has sent it (runtime.go).
//
// parse.go reads the files. pulse.go finds out which mirrors are not worth waiting for.
// access.go finds the certificates and the protocol with which the runtimes reach a registry
// itself.
package hostmirrors

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/mirroraddr"
)

const (
	maxFile       = 1 << 20 // bytes
	defaultFolder = "_default"
	hostsFile     = "hosts.toml"
)

// PublicCopy is the name of the file that setup puts beside a hosts.toml with a login, which only
// root may read. It has the same content without the login.
const PublicCopy = "hosts-without-login.toml"

// DefaultPaths returns the default of --mirrors-from.
func DefaultPaths() []string {
	return []string{"/etc/containerd/certs.d", "/etc/docker/certs.d", "/etc/docker/daemon.json"}
}

// Mirror is an entry in a client's list of mirrors.
type Mirror struct {
	Key string // as the file names it; may contain a password
	URL string // without user and password

	CA       string // a file with its certificate authorities, or ""
	Insecure bool   // its certificate is not checked

	Content   bool // it is asked for blobs and manifests by digest
	Tags      bool // it is asked what a tag names
	Referrers bool // it is asked for the referrers of a manifest
	Namespace bool // it is told the registry in the parameter ns
	Server    bool // it replaces the registry, which the client never asks
	Default   bool // the list is that of _default, for all registries
	Own       bool // it is the registry of its folder, and no mirror; see Files.Access

	// Obstacle says why meshd cannot read through the mirror, "" if it can.
	Obstacle string
}

// HasPort reports whether the mirror is at this port of a node, or at the node's second one. meshd
// recognises itself in a list by the port, because clients have many names for its host.
func (m Mirror) HasPort(port string) bool {
	u, err := url.Parse(m.URL)
	return err == nil && mirroraddr.SameNode(u.Port(), port)
}

// Files are the clients' settings on a host.
type Files struct {
	Paths []string // folders such as certs.d, and files such as daemon.json
	Port  string   // of meshd's mirror
}

// For returns the usable mirrors of a registry that follow meshd in a runtime's list. It reads the
// files at each call, as containerd does, and skips those that it cannot read. registry has to be a
// valid host name.
func (f Files) For(registry string, runtime Runtime) []Mirror {
	inHostsFile := false // docker then needs no entry for meshd in daemon.json
	for _, path := range runtime.places(f.Paths) {
		list := read(path, registry)
		own := slices.IndexFunc(list, func(m Mirror) bool { return m.HasPort(f.Port) })
		asksMeshd := own >= 0 || inHostsFile && isDaemonFile(path)
		inHostsFile = inHostsFile || own >= 0
		list = slices.DeleteFunc(list[own+1:], func(m Mirror) bool { return m.Obstacle != "" || m.HasPort(f.Port) })
		// containerd uses one list. Which one docker uses depends on its image store.
		if asksMeshd && (len(list) > 0 || runtime == Containerd) {
			return list
		}
	}
	return nil
}

// Unreadable returns an error for each of Paths in which this process may not read a list.
func (f Files) Unreadable() (errs []error) {
	for _, path := range f.Paths {
		if err := tryToRead(path); err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// tryToRead returns the first error that denies access to the lists at path.
func tryToRead(path string) error {
	files := []string{path}
	if !isDaemonFile(path) {
		folders, _ := os.ReadDir(path) // For need not list the folder
		files = []string{filepath.Join(path, defaultFolder, hostsFile)}
		for _, folder := range folders {
			files = append(files, filepath.Join(path, folder.Name(), hostsFile))
		}
	}
	for _, file := range files {
		if isReadable(filepath.Join(filepath.Dir(file), PublicCopy)) {
			continue
		}
		if _, err := fileperm.ReadText(file, maxFile); errors.Is(err, fs.ErrPermission) {
			return fmt.Errorf("%s: %w", file, fs.ErrPermission) // err advises chown, which is wrong for another program's file
		}
	}
	return nil
}

func isDaemonFile(path string) bool { return filepath.Ext(path) == ".json" }

func read(path, registry string) []Mirror {
	if isDaemonFile(path) {
		if registry != "docker.io" {
			return nil
		}
		text, _ := fileperm.ReadText(path, maxFile)
		return ParseDaemon(filepath.Dir(path), text)
	}
	dir, ok := hostsFolder(path, registry)
	if !ok {
		return nil
	}
	text, _ := readHosts(dir)
	return ParseHosts(dir, text)
}

// foldersOf returns the names that a registry's folder may have, in containerd's order.
func foldersOf(registry string) []string {
	if i := strings.LastIndex(registry, ":"); i > 0 {
		return []string{registry[:i] + "_" + registry[i+1:] + "_", registry}
	}
	return []string{registry}
}

// hostsFolder returns the folder below path whose hosts.toml applies to a registry.
func hostsFolder(path, registry string) (dir string, ok bool) {
	for _, folder := range append(foldersOf(registry), defaultFolder) {
		dir := filepath.Join(path, folder)
		if _, err := os.Stat(dir); err == nil {
			return dir, true
		}
	}
	return "", false
}

// readHosts returns the hosts.toml in dir, or its PublicCopy if it exists and cannot be read.
func readHosts(dir string) ([]byte, error) {
	text, err := fileperm.ReadText(filepath.Join(dir, hostsFile), maxFile)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return text, err
	}
	if text, err := fileperm.ReadText(filepath.Join(dir, PublicCopy), maxFile); err == nil {
		return text, nil
	}
	return nil, err
}
