package setup

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
)

// plannedFiles shows the host's files as they are after some edits, so that --dry-run can tell
// which way pulls would take. It has the new content by path, nil for a deleted file. The zero
// value shows the files as they are.
type plannedFiles map[string][]byte

func filesAfter(edits []edit) plannedFiles {
	files := plannedFiles{}
	for _, e := range edits {
		if e.changes() {
			files[e.path] = e.new
		}
	}
	return files
}

// read is like readTOML.
func (p plannedFiles) read(path string) ([]byte, error) {
	if data, changed := p[path]; changed {
		return bytes.TrimPrefix(data, []byte(utf8Mark)), nil
	}
	return readTOML(path)
}

// hasFolder reports whether a folder exists. One that setup empties is removed.
func (p plannedFiles) hasFolder(dir string) bool {
	var deleted []string
	for path, data := range p {
		switch {
		case filepath.Dir(path) != dir:
		case data != nil:
			return true
		default:
			deleted = append(deleted, filepath.Base(path))
		}
	}
	if len(deleted) == 0 {
		return exists(dir)
	}
	files, _ := os.ReadDir(dir)
	return slices.ContainsFunc(files, func(f os.DirEntry) bool { return !slices.Contains(deleted, f.Name()) })
}
