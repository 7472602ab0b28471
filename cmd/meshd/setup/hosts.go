package setup

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// Names in a directory such as certs.d.
const (
	defaultFolder = "_default" // for all registries that have no folder of their own
	hostsFile     = "hosts.toml"
)

// hostsParts returns a part that adds the mirror to _default/hosts.toml in one of the directories.
// Further parts remove it from the other directories, if an earlier setup has added it there.
// containerd uses the first directory that has a folder for the registry or a _default. So the
// mirror is added to a _default that the user has, or else to the last directory, where it hides
// nothing.
func hostsParts(h host, dirs []string) []part {
	dir := dirs[len(dirs)-1]
	if i := slices.IndexFunc(dirs, func(d string) bool { return isUsersFolder(h.path(filepath.Join(d, defaultFolder))) }); i >= 0 {
		dir = dirs[i]
	}
	file := func(dir string) string { return h.path(filepath.Join(dir, defaultFolder, hostsFile)) }
	parts := []part{hostsPart(h, file(dir))}
	for _, other := range append(slices.Clone(dirs), defaultCertsDir) {
		data, err := readTOML(file(other))
		if _, found := cutBlock(data); err == nil && found && !slices.ContainsFunc(parts, func(p part) bool { return p.path == file(other) }) {
			parts = append(parts, part{path: file(other), add: removeBlock, remove: removeBlock})
		}
	}
	return parts
}

// hostsPart returns the part that adds the mirror to a hosts.toml.
func hostsPart(h host, path string) part {
	var at position
	text, _ := readTOML(path) // the edit reports errors
	text, _ = cutBlock(text)
	if doc, _ := decodeTOML(path, text); lookup(doc, "host", h.url()) == nil { // else the user has chosen
		at = h.positionIn(listInHosts(path, text))
	}
	return part{
		path: path,
		note: at.note,
		add: func(old []byte) ([]byte, error) {
			if at.err != nil {
				return nil, at.err
			}
			if rest, _ := cutBlock(old); len(rest) == 0 {
				return block("", append(certificateLines(filepath.Dir(path)), hostLines(h.url(), h.capabilities())...), ""), nil
			}
			return addHost(path, old, h.url(), h.capabilities(), at.last)
		},
		remove: removeBlock,
	}
}

// capabilities returns what the client may ask the mirror for, as hosts.toml names it.
func (h host) capabilities() []string {
	if h.referrers {
		return []string{"pull", "resolve", "referrers"}
	}
	return []string{"pull", "resolve"}
}

// hostLines returns the table of a mirror.
func hostLines(url string, capabilities []string) []string {
	return []string{fmt.Sprintf("[host.%q]", url), `  capabilities = ["` + strings.Join(capabilities, `", "`) + `"]`}
}

// certificateLines returns the settings that name the certificate files in a folder. Clients use
// these files by themselves only as long as the folder has no hosts.toml.
func certificateLines(dir string) (lines []string) {
	var authorities, clients []string
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		switch name := f.Name(); filepath.Ext(name) {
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

// isUsersFolder reports whether a folder exists and is not only setup's own work: it is empty, or a
// file in it has more than setup's block.
func isUsersFolder(dir string) bool {
	files, err := os.ReadDir(dir)
	if err != nil {
		return exists(dir)
	}
	return len(files) == 0 || slices.ContainsFunc(files, func(f os.DirEntry) bool {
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
		if f.Name() != defaultFolder && !strings.HasPrefix(f.Name(), ".") && isUsersFolder(filepath.Join(dir, f.Name())) {
			names = append(names, f.Name())
		}
	}
	return names
}

// addHost makes the mirror the first or the last host in hosts.toml.
func addHost(path string, old []byte, url string, capabilities []string, last bool) ([]byte, error) {
	data, _ := cutBlock(old)
	doc, err := decodeTOML(path, data)
	if err != nil {
		return nil, err
	}
	if lookup(doc, "host", url) != nil { // somebody else has added it
		return old, nil
	}
	at := len(data)
	err = expressions(data, func(kind unstable.Kind, _, _ []string, p place) {
		if kind != unstable.KeyValue && !last {
			at = min(at, p.start)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", path, err, errUnchanged)
	}
	lines := hostLines(url, capabilities)
	out := insert(data, at, at, block("", lines, ""))
	if len(doc) > 0 && strings.Contains(url, "://[") && !bytes.Equal(out, old) {
		return nil, fmt.Errorf("%s: containerd 1 cannot read a file that has the address %s, and would lose the other settings in it: "+
			"give a name or an IPv4 address as --mirror-addr: %w", path, url, errUnchanged)
	}
	after, err := decodeTOML(path, out)
	want, _ := decodeTOML(path, []byte(lines[1]))
	if err != nil || !changesOnly(doc, after, want, "host", url) {
		return nil, fmt.Errorf("%s: cannot add [host.%q]: write it by hand: %w", path, url, errUnchanged)
	}
	return out, nil
}

// warnOverrides warns of registries that have a folder of their own without the mirror: for them
// containerd and docker ignore _default.
func warnOverrides(h host, dirs []string, w io.Writer) {
	for _, dir := range dirs {
		for _, name := range registryDirs(dir) {
			file := filepath.Join(dir, name)
			if hosts := filepath.Join(file, hostsFile); exists(hosts) {
				file = hosts
			}
			text, _ := readTOML(file) // a folder or a broken file names no mirrors
			list := listInHosts(file, text)
			if slices.ContainsFunc(list.mirrors, h.isMeshd) {
				continue
			}
			fmt.Fprintf(w, "note: %s overrides _default: pulls from %s do not go through meshd\n", file, name)
			if at := h.positionIn(list); len(list.mirrors) > 0 && !at.last && at.err == nil {
				fmt.Fprintf(w, "note: to change that, put [host.%q] with capabilities = [\"pull\", \"resolve\"] before the hosts in that file. "+
					"meshd then reads through them, without a login\n", h.url())
			}
		}
	}
}
