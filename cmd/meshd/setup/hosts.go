package setup

import (
	"bytes"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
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
	parts = append(parts, registryParts(h, h.paths(dirs))...)
	return append(parts, h.nerdctlLinks(h.path(dir), parts)...)
}

// registryParts returns the parts for the registries with a folder of their own in one of dirs.
func registryParts(h host, dirs []string) (parts []part) {
	for _, registry := range sortedSet(registriesIn(dirs...), h.named.list(), h.dockersFolders(dirs[len(dirs)-1])) {
		certs := dirs[0]
		if dir := h.folderInUse(dirs, registry); dir != "" {
			certs = filepath.Dir(dir)
		}
		r := h.hostsOf(certs, registry)
		isOnlyLink := isOwnLink(r.dir) && !h.named.has(registry)
		if isOnlyLink || h.inPod && r.isOperators() {
			continue
		}
		parts = append(parts, r.parts(h, r.isWanted(h) || r.hasOnlyCAs(h))...)
	}
	return parts
}

// hostsPart returns the part that adds the mirror to a hosts.toml.
func hostsPart(h host, path string) part {
	var at position
	text, _ := readTOML(path) // the edit reports errors
	text, _ = cutBlock(text)
	if doc, _ := decodeTOML(path, text); !h.isInHosts(doc) { // else the user has chosen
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
			return h.addHost(path, old, hostLines(h.url(), h.capabilities()), at.last)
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

// isInHosts reports whether a hosts.toml has a table for the node, with either of its ports.
func (h host) isInHosts(doc map[string]any) bool {
	return slices.ContainsFunc(h.urls(), func(url string) bool { return lookup(doc, "host", url) != nil })
}

// addHost makes the mirror the first or the last host in hosts.toml. lines are the tables to add.
func (h host) addHost(path string, old []byte, lines []string, last bool) ([]byte, error) {
	url := h.url()
	data, _ := cutBlock(old)
	doc, err := decodeTOML(path, data)
	if err != nil {
		return nil, err
	}
	if h.isInHosts(doc) { // somebody else has added it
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
	out := insert(data, at, at, block("", lines, ""))
	if len(doc) > 0 && strings.Contains(url, "://[") && !bytes.Equal(out, old) {
		return nil, fmt.Errorf("%s: containerd 1 cannot read a file that has the address %s, and would lose the other settings in it: "+
			"give a name or an IPv4 address as --mirror-addr: %w", path, url, errUnchanged)
	}
	after, err := decodeTOML(path, out)
	if err != nil || !addsOnlyHosts(doc, after, lines) {
		return nil, fmt.Errorf("%s: cannot add [host.%q]: write it by hand: %w", path, url, errUnchanged)
	}
	return out, nil
}

// addsOnlyHosts reports whether two documents differ in just the tables of these lines.
func addsOnlyHosts(before, after map[string]any, lines []string) bool {
	added, _ := decodeTOML("", block("", lines, ""))
	tables, _ := added["host"].(map[string]any)
	for key, want := range tables {
		if !reflect.DeepEqual(lookup(after, "host", key), want) {
			return false
		}
		before = without(before, []string{"host", key})
		after = without(after, []string{"host", key})
	}
	return reflect.DeepEqual(before, after)
}
