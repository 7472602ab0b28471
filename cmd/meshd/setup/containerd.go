package setup

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2/unstable"
)

// Directories for hosts.toml. containerd 2.2 and later read both if config_path is not set.
const (
	defaultCertsDir = "/etc/containerd/certs.d"
	dockerCertsDir  = "/etc/docker/certs.d"
)

// containerd adds the mirror to the hosts.toml for all registries, and sets config_path if
// containerd would not read hosts.toml otherwise.
func containerd(h host, config string, notes io.Writer) ([]part, error) {
	c, err := readContainerd(h, config)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"k3s", "rke2"} {
		if exists(h.path("/var/lib/rancher/" + name + "/agent")) {
			fmt.Fprintf(notes, "note: the containerd of %s does not read %s: name the mirror %s in /etc/rancher/%s/registries.yaml\n", name, c[0].path, h.url(), name)
		}
	}
	dirs := filepath.SplitList(c.configPath())
	if len(dirs) == 2 && dirs[0] == defaultCertsDir && dirs[1] == dockerCertsDir && len(registryDirs(h.path(dockerCertsDir))) == 0 {
		dirs = nil // what `containerd config default` of 2.2 prints
	}
	target := c.target()
	set := len(dirs) > 0 && target.configPath() != ""
	if len(dirs) == 0 {
		dirs = []string{defaultCertsDir}
		warnUnread(h, notes)
	}
	hostDirs := make([]string, len(dirs))
	for i, dir := range dirs {
		hostDirs[i] = h.path(dir)
	}
	warnOverrides(h, hostDirs, notes)
	if len(dirs) > 1 {
		fmt.Fprintf(notes, "note: config_path has several directories. For pulls by Kubernetes, containerd 2.1 and later read the list as one directory name, "+
			"unless use_local_image_pull is true: move all files to %s and name only that directory\n", dirs[0])
	}
	parts := hostsParts(h, dirs)
	for i, f := range c {
		p := part{
			path: f.path, reload: "systemctl restart containerd", // it reads hosts.toml at each pull, but config.toml only when it starts
			add: removeConfigBlock, remove: removeConfigBlock, noBackup: i > 0,
		}
		switch {
		case f.path == target.path && !set && !c.off():
			value := strings.Join(dirs, ":")
			p.add = func(old []byte) ([]byte, error) {
				if err := c.check(); err != nil {
					return nil, err
				}
				return addConfigPath(f.path, old, value)
			}
		case !f.block:
			continue
		}
		parts = append(parts, p)
	}
	return parts, nil
}

// hostsParts returns a part that adds the mirror to _default/hosts.toml in one of the directories.
// Further parts remove it from the other directories, if an earlier setup has added it there.
// containerd uses the first directory that has a folder for the registry or a _default. So the
// mirror is added to a _default that the user has, or else to the last directory, where it hides
// nothing.
func hostsParts(h host, dirs []string) []part {
	dir := dirs[len(dirs)-1]
	if i := slices.IndexFunc(dirs, func(d string) bool { return hasDefault(h, d) }); i >= 0 {
		dir = dirs[i]
	}
	file := func(dir string) string { return h.path(filepath.Join(dir, "_default", "hosts.toml")) }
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
			return addHost(path, old, h.url(), h.capabilities(), at.last)
		},
		remove: removeBlock,
	}
}

// hasDefault reports whether a directory has a _default that is not only setup's own work: it is
// empty, or a file in it has more than setup's block.
func hasDefault(h host, dir string) bool {
	dir = h.path(filepath.Join(dir, "_default"))
	files, err := os.ReadDir(dir)
	if err != nil {
		return false
	}
	for _, f := range files {
		data, err := readTOML(filepath.Join(dir, f.Name()))
		rest, found := cutBlock(data)
		if own := err == nil && found && len(bytes.TrimSpace(rest)) == 0; !own {
			return true
		}
	}
	return len(files) == 0
}

// registryDirs returns the names of the registries that have a folder of their own in dir.
func registryDirs(dir string) []string {
	files, _ := os.ReadDir(dir)
	var names []string
	for _, f := range files {
		if f.Name() != "_default" && !strings.HasPrefix(f.Name(), ".") {
			names = append(names, f.Name())
		}
	}
	return names
}

// addConfigPath sets config_path to value. It replaces the line that sets it, extends the table if
// there is one, or adds the table at the end.
func addConfigPath(path string, old []byte, value string) ([]byte, error) {
	if doc, err := decodeTOML(path, old); err == nil && lookup(doc, configPathKeys(doc)...) == value {
		return old, nil // also if the user has added lines since
	}
	data := cutConfigBlock(old)
	doc, err := decodeTOML(path, data)
	if err != nil {
		return nil, err
	}
	keys := configPathKeys(doc)
	line := fmt.Sprintf("config_path = %q", value)
	at, replaced, found := place{start: len(data), end: len(data)}, "", false
	err = expressions(data, func(kind unstable.Kind, in, key []string, p place) {
		switch {
		case kind == unstable.Table && slices.Equal(key, keys[:3]):
			at, found = place{start: p.end, end: p.end, indent: p.indent + "  "}, true
		case kind == unstable.KeyValue && slices.Equal(in, keys[:3]) && slices.Equal(key, keys[3:]):
			at, replaced, found = p, string(data[p.start:p.end]), true
		}
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", path, err, errUnchanged)
	}
	lines := []string{line}
	if !found {
		lines = []string{fmt.Sprintf("[plugins.%q.registry]", keys[1]), "  " + line}
	}
	if len(doc) == 0 {
		lines = append([]string{versionLine}, lines...)
	}
	out := insert(data, at.start, at.end, block(at.indent, lines, replaced))
	after, err := decodeTOML(path, out)
	if len(doc) == 0 && err == nil {
		doc["version"] = int64(2)
	}
	if err != nil || !changesOnly(doc, after, value, keys...) {
		return nil, fmt.Errorf("%s: cannot add config_path: write %s into its table [plugins.%q.registry] by hand: %w", path, line, keys[1], errUnchanged)
	}
	return out, nil
}

// versionLine sets the version of config.toml. The block has it only in a file that setup has
// created.
const versionLine = "version = 2"

// cutConfigBlock removes the block, but keeps the version of the file if the user has added
// something to it.
func cutConfigBlock(data []byte) []byte {
	rest, found := cutBlock(data)
	if !found || len(bytes.TrimSpace(rest)) == 0 || !bytes.Contains(data, []byte(blockBegin+"\n"+versionLine+"\n")) {
		return rest
	}
	return append([]byte(versionLine+"\n"), rest...)
}

// removeConfigBlock is like removeBlock, but for config.toml, where the version may have to stay.
func removeConfigBlock(data []byte) ([]byte, error) {
	if rest := cutConfigBlock(data); len(bytes.TrimSpace(rest)) > 0 {
		return rest, nil
	}
	return removeBlock(data)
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
	line := `  capabilities = ["` + strings.Join(capabilities, `", "`) + `"]`
	out := insert(data, at, at, block("", []string{fmt.Sprintf("[host.%q]", url), line}, ""))
	if len(doc) > 0 && strings.Contains(url, "://[") && !bytes.Equal(out, old) {
		return nil, fmt.Errorf("%s: containerd 1 cannot read a file that has the address %s, and would lose the other settings in it: "+
			"give a name or an IPv4 address as --mirror-addr: %w", path, url, errUnchanged)
	}
	after, err := decodeTOML(path, out)
	want, _ := decodeTOML(path, []byte(line))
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
			if hosts := filepath.Join(file, "hosts.toml"); exists(hosts) {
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

// warnUnread warns of registries that have settings only in dockerCertsDir. containerd stops
// reading that directory once config_path is set or a _default exists, and setup adds these.
func warnUnread(h host, w io.Writer) {
	for _, name := range registryDirs(h.path(dockerCertsDir)) {
		if !exists(h.path(filepath.Join(defaultCertsDir, name))) {
			fmt.Fprintf(w, "note: containerd does not read %s with this setup: if it needs these settings, copy them to %s\n",
				h.path(filepath.Join(dockerCertsDir, name)), h.path(filepath.Join(defaultCertsDir, name)))
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
