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

	"github.com/meshd-project/meshd/cmd/meshd/daemons"
	"github.com/meshd-project/meshd/internal/safetext"
)

// Directories for hosts.toml. containerd 2.2 and later read both if config_path is not set.
const (
	defaultCertsDir = "/etc/containerd/certs.d"
	dockerCertsDir  = "/etc/docker/certs.d"
)

const defaultContainerdConfig = "/etc/containerd/config.toml"

// configInUse returns the configuration file of the running containerd. If none runs, or one of
// several reads the expected file, it returns that file. A containerd that dockerd has started for
// itself does not count.
func configInUse(running []daemons.Args, expected string) string {
	var files []string
	for _, args := range running {
		if !args.IsDockersContainerd() {
			files = append(files, append(args.ContainerdConfigs(), defaultContainerdConfig)[0])
		}
	}
	if len(files) == 0 || hasPath(files, expected) {
		return expected
	}
	return files[0]
}

// containerd adds the mirror to the hosts.toml for all registries, and sets config_path if
// containerd would not read hosts.toml otherwise.
func containerd(h host, config string, notes io.Writer) ([]part, error) {
	c, err := readContainerd(h, config)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"k3s", "rke2"} {
		if exists(h.path("/var/lib/rancher/" + name + "/agent")) {
			safetext.Fprintf(notes, "note: the containerd of %s does not read %s: name the mirror %s in /etc/rancher/%s/registries.yaml\n", name, c[0].path, h.url(), name)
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
	if err := h.checkNewFolders(h.paths(dirs)...); err != nil {
		return nil, err
	}
	if len(dirs) > 1 {
		safetext.Fprintf(notes, "note: config_path has several directories. For pulls by Kubernetes, containerd 2.1 and later read the list as one directory name, "+
			"unless use_local_image_pull is true: move all files to %s and name only that directory\n", dirs[0])
	}
	parts := hostsParts(h, dirs)
	for i, f := range c {
		p := part{
			path: f.path, reload: restartContainerd, // it reads hosts.toml at each pull, but config.toml only when it starts
			add: removeConfigBlock, remove: removeConfigBlock, noBackup: i > 0,
		}
		switch {
		case f.path == target.path && !set && !c.off():
			value := strings.Join(dirs, ":")
			p.add = func(old []byte) ([]byte, error) {
				if err := c.check(); err != nil {
					return nil, err
				}
				return addConfigPath(f.path, old, f.configPathKeys(), value)
			}
		case !f.block:
			continue
		}
		parts = append(parts, p)
	}
	return parts, nil
}

// addConfigPath sets config_path, to which keys lead. It replaces the line that sets it, extends the
// table if there is one, or adds the table at the end.
func addConfigPath(path string, old []byte, keys []string, value string) ([]byte, error) {
	if doc, err := decodeTOML(path, old); err == nil && lookup(doc, keys...) == value {
		return old, nil // also if the user has added lines since
	}
	data := cutConfigBlock(old)
	doc, err := decodeTOML(path, data)
	if err != nil {
		return nil, err
	}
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

// warnUnread warns of registries that have settings only in dockerCertsDir. containerd stops
// reading that directory once config_path is set or a _default exists, and setup adds these.
func warnUnread(h host, w io.Writer) {
	for _, name := range registryDirs(h.path(dockerCertsDir)) {
		isCovered := slices.Contains(h.dockersFolders(h.path(defaultCertsDir)), registryOfFolder(name))
		if !isCovered && !exists(h.path(filepath.Join(defaultCertsDir, name))) {
			safetext.Fprintf(w, "note: containerd does not read %s with this setup: if it needs these settings, copy them to %s\n",
				h.path(filepath.Join(dockerCertsDir, name)), h.path(filepath.Join(defaultCertsDir, name)))
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
