package get

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/mirror/hub"
)

// What meshd keeps in the directory of a model. The hub's own client uses .cache/huggingface.
const (
	ownDir     = ".cache/meshd"
	recordFile = ownDir + "/files.json"
)

// folder is the directory of a model. It may hold other files too, so a record tells which ones
// came from the hub. No other file is ever deleted.
type folder struct {
	dir        string
	repository string              // that is being downloaded
	record     map[string]recorded // by path
}

// recorded describes a file as it was when it was last verified.
type recorded struct {
	Repository string `json:"repository"`
	SHA256     string `json:"sha256,omitempty"`
	Git        string `json:"git,omitempty"`
	Size       int64  `json:"size"`
	Modified   int64  `json:"modified"` // Unix time in nanoseconds
}

func (r recorded) listed(name string) hub.Listed {
	return hub.Listed{Path: name, Size: r.Size, SHA256: r.SHA256, Git: r.Git}
}

// readFolder reads the record of a directory. A missing or damaged record counts as empty.
func readFolder(dir, repository string) *folder {
	d := &folder{dir: dir, repository: repository}
	if raw, err := os.ReadFile(d.path(recordFile)); err != nil || json.Unmarshal(raw, &d.record) != nil || d.record == nil {
		d.record = map[string]recorded{}
	}
	maps.DeleteFunc(d.record, func(name string, _ recorded) bool { return !filepath.IsLocal(name) || !exists(d.path(name)) })
	return d
}

func (d *folder) path(name string) string { return filepath.Join(d.dir, name) }

// remember adds f to the record. The caller has verified its content at the given path.
func (d *folder) remember(f hub.Listed, at string) {
	if info, err := os.Stat(at); err == nil {
		d.record[f.Path] = recorded{d.repository, f.SHA256, f.Git, f.Size, info.ModTime().UnixNano()}
	}
}

// writeRecord writes the record below the directory root.
func (d *folder) writeRecord(root string) error {
	raw, err := json.Marshal(d.record)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(root, ownDir), 0o777); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(root, recordFile), raw, 0o644)
}

// untouched reports whether f is in the record, and still has its size and modification time.
func (d *folder) untouched(f hub.Listed) bool {
	r := d.record[f.Path]
	info, err := os.Stat(d.path(f.Path))
	return err == nil && r.listed(f.Path) == f && info.Size() == r.Size && info.ModTime().UnixNano() == r.Modified
}

// leftovers finds the files that do not belong to a revision. all lists the files of that
// revision. The files in stale are safe to delete: they came from this repository, the user has
// not changed them, and they are selected. suspect has the other files that a program might load
// as a part of the model.
func (d *folder) leftovers(ctx context.Context, all []hub.Listed, selected func(string) bool) (stale, suspect []string) {
	current := map[string]hub.Listed{}
	for _, f := range all {
		current[f.Path] = f
	}
	for name, r := range d.record {
		old := r.listed(name)
		switch f, listed := current[name]; {
		case listed && (f == old || selected(name)): // up to date, or about to be replaced
		case r.Repository == d.repository && selected(name) && isAt(ctx, old, d.path(name)):
			stale = append(stale, name)
		default:
			suspect = append(suspect, name)
		}
	}
	for _, name := range d.likeWeights(all) {
		_, listed := current[name]
		if _, known := d.record[name]; !listed && !known {
			suspect = append(suspect, name)
		}
	}
	slices.Sort(stale)
	slices.Sort(suspect)
	return stale, suspect
}

// likeWeights returns the files in the folder that have the directory and the extension of one of
// the revision's large files.
func (d *folder) likeWeights(all []hub.Listed) (names []string) {
	dirs, extensions := map[string]bool{}, map[string]bool{}
	for _, f := range all {
		if f.SHA256 != "" && filepath.IsLocal(f.Path) {
			dirs[path.Dir(f.Path)], extensions[path.Ext(f.Path)] = true, true
		}
	}
	for dir := range dirs {
		entries, _ := os.ReadDir(d.path(dir)) // it may not exist yet
		for _, e := range entries {
			if !e.IsDir() && extensions[path.Ext(e.Name())] {
				names = append(names, path.Join(dir, e.Name()))
			}
		}
	}
	return names
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// isAt reports whether a path has the content of a file.
func isAt(ctx context.Context, f hub.Listed, path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() != f.Size {
		return false
	}
	if f.SHA256 != "" {
		return hasDigest(ctx, path, "sha256:"+f.SHA256)
	}
	data, err := os.ReadFile(path)
	return err == nil && hub.GitName(data) == f.Git
}
