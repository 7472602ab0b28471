package setup

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Names of the plugin that pulls images, in config.toml before version 3 and since.
const (
	criPlugin    = "io.containerd.grpc.v1.cri"
	imagesPlugin = "io.containerd.cri.v1.images"
)

// containerdFile is config.toml, or a file that it imports, without setup's block.
type containerdFile struct {
	path        string
	doc         map[string]any
	block       bool // the file has a block
	containerd1 bool // the installed containerd has version 1
}

// containerdConfig has all files in the order in which containerd reads them, config.toml first.
type containerdConfig []containerdFile

// readContainerd reads config.toml and what it imports.
func readContainerd(h host, config string) (containerdConfig, error) {
	var c containerdConfig
	pending := []string{h.path(config)}
	for len(pending) > 0 {
		path := pending[0]
		pending = pending[1:]
		if slices.ContainsFunc(c, func(f containerdFile) bool { return f.path == path }) {
			continue
		}
		data, err := readTOML(path)
		if err != nil {
			return nil, err
		}
		_, found := cutBlock(data)
		doc, err := decodeTOML(path, cutConfigBlock(data))
		if err != nil {
			return nil, err
		}
		c = append(c, containerdFile{path: path, doc: doc, block: found, containerd1: h.containerd1})
		imports, _ := doc["imports"].([]any)
		for _, v := range imports {
			pattern, _ := v.(string)
			if filepath.IsAbs(pattern) {
				pattern = h.path(pattern)
			} else {
				pattern = filepath.Join(filepath.Dir(path), pattern)
			}
			files, _ := filepath.Glob(pattern) // containerd finds nothing either if the pattern is invalid
			pending = append(pending, files...)
		}
	}
	return c, nil
}

// target returns the file that has to set config_path: the last one with a table of the plugin,
// because in containerd 1 that table replaces those of the files before.
func (c containerdConfig) target() containerdFile {
	target := c[0]
	for _, f := range c[1:] {
		if lookup(f.doc, f.configPathKeys()[:2]...) != nil {
			target = f
		}
	}
	return target
}

// configPath returns the last config_path that is set, "" if there is none.
func (c containerdConfig) configPath() string {
	for _, f := range slices.Backward(c) {
		if dirs := f.configPath(); dirs != "" {
			return dirs
		}
	}
	return ""
}

func (f containerdFile) configPath() string {
	dirs, _ := lookup(f.doc, f.configPathKeys()...).(string)
	return dirs
}

// off reports whether the plugin is disabled, so that nothing reads config_path.
func (c containerdConfig) off() bool {
	return slices.ContainsFunc(c, func(f containerdFile) bool {
		disabled, _ := f.doc["disabled_plugins"].([]any)
		return slices.ContainsFunc(disabled, func(v any) bool { return v == "cri" || v == criPlugin || v == imagesPlugin })
	})
}

// check returns an error if containerd would not start after config_path is set.
func (c containerdConfig) check() error {
	if version, _ := c[0].doc["version"].(int64); len(c[0].doc) > 0 && (version < 2 || version > 4) {
		return fmt.Errorf("%s: version %d of the file: want 2 to 4 (`containerd config migrate` converts it): %w", c[0].path, version, errUnchanged)
	}
	for _, f := range c {
		keys := f.configPathKeys()[:3]
		registry, _ := lookup(f.doc, keys...).(map[string]any)
		if m, _ := registry["mirrors"].(map[string]any); len(m) > 0 {
			return fmt.Errorf("%s: it has %s.mirrors, which containerd does not allow with config_path: move them to %s/HOST/hosts.toml: %w",
				f.path, strings.Join(keys, "."), defaultCertsDir, errUnchanged)
		}
		configs, _ := registry["configs"].(map[string]any)
		for name, v := range configs {
			if t, _ := v.(map[string]any); t["tls"] != nil {
				return fmt.Errorf("%s: it has %s.configs.%q.tls, which containerd does not allow with config_path: move it to %s/%s/hosts.toml: %w",
					f.path, strings.Join(keys, "."), name, defaultCertsDir, name, errUnchanged)
			}
		}
	}
	return nil
}

// configPathKeys returns the keys that lead to config_path in a file. An imported file may have no
// version. A file of version 2 may have the new table for registries, as on AKS: containerd 2 reads
// that table unless the file has the old one too.
func (f containerdFile) configPathKeys() []string {
	has := func(keys ...string) bool { return lookup(f.doc, append([]string{"plugins"}, keys...)...) != nil }
	plugin := criPlugin
	switch version, _ := f.doc["version"].(int64); {
	case version > 2:
		plugin = imagesPlugin
	case has(criPlugin, "registry"), f.containerd1 && version == 2:
	case has(imagesPlugin, "registry"), version == 0 && has(imagesPlugin):
		plugin = imagesPlugin
	}
	return []string{"plugins", plugin, "registry", "config_path"}
}
