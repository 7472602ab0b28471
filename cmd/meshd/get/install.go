package get

import (
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"github.com/meshd-project/meshd/mirror/hub"
)

// configFile is the file by which programs recognize a model.
const configFile = "config.json"

// install moves the staged files into the folder and deletes the stale ones. present are the files
// of the model that the folder has already.
func (d *folder) install(s *stage, staged, present []hub.Listed, stale []string) error {
	for _, f := range staged {
		d.remember(f, s.path(f))
	}
	for _, f := range present {
		d.remember(f, d.path(f.Path))
	}
	for _, name := range stale {
		delete(d.record, name)
	}
	if len(staged)+len(stale) == 0 {
		_ = d.writeRecord(d.dir) // the model is complete, even if the disk is full
		return nil
	}
	if err := os.Mkdir(s.tmp(), 0o755); err != nil {
		return err
	}
	if !exists(d.dir) && len(present) == 0 {
		return d.create(s, staged)
	}
	var done renames
	// An up-to-date configFile leaves too, if it can. It may be a mount point.
	if i := slices.IndexFunc(present, isConfig); i >= 0 && done.rename(d.path(configFile), s.path(present[i])) == nil {
		staged = append(staged, present[i])
	}
	if err := d.update(s, staged, stale, &done); err != nil {
		return errors.Join(err, done.undo())
	}
	done.deleteOld()
	_ = d.writeRecord(d.dir) // the model is complete, even if the record belongs to another user
	return nil
}

func isConfig(f hub.Listed) bool { return f.Path == configFile }

// replaced returns the paths that an update clears, with configFile first.
func replaced(files []hub.Listed, stale []string) []string {
	names := slices.Clone(stale)
	for _, f := range files {
		names = append(names, f.Path)
	}
	if i := slices.Index(names, configFile); i >= 0 {
		names[0], names[i] = names[i], names[0]
	}
	return names
}

// create makes a new folder appear in one step.
func (d *folder) create(s *stage, staged []hub.Listed) error {
	if err := d.writeRecord(s.tmp()); err != nil {
		return err
	}
	for _, f := range staged {
		if err := move(s.path(f), filepath.Join(s.tmp(), f.Path)); err != nil {
			return err
		}
	}
	return os.Rename(s.tmp(), d.dir)
}

// update changes an existing folder, which takes several renames. It moves all old files out
// before it moves a new one in. configFile is moved out first, and moved in last. So a process
// that is killed in between leaves neither a mix of revisions nor something that looks like a
// model.
func (d *folder) update(s *stage, staged []hub.Listed, stale []string, done *renames) error {
	if i := slices.IndexFunc(staged, isConfig); i >= 0 {
		staged[0], staged[i] = staged[i], staged[0]
	}
	for i, name := range replaced(staged, stale) {
		if err := done.discard(d.path(name), filepath.Join(s.tmp(), strconv.Itoa(i))); err != nil {
			return err
		}
	}
	for _, name := range stale { // remove the directories that are empty now
		for dir := path.Dir(name); dir != "." && syscall.Rmdir(d.path(dir)) == nil; {
			dir = path.Dir(dir)
		}
	}
	for _, f := range slices.Backward(staged) {
		if err := move(s.path(f), d.path(f.Path)); err != nil {
			return err
		}
		*done = append(*done, renamed{s.path(f), d.path(f.Path)})
	}
	return nil
}

// oldSuffix ends the name of a replaced file that cannot move to the stage's file system.
const oldSuffix = ".meshd-old"

// renames lists the steps of an update, so that they can be undone.
type renames []renamed

type renamed struct{ from, to string }

func (r *renames) rename(from, to string) error {
	err := os.Rename(from, to)
	if err == nil {
		*r = append(*r, renamed{from, to})
	}
	return err
}

// discard renames a file to trash, or else within its directory. It ignores directories.
func (r *renames) discard(file, trash string) error {
	if info, err := os.Lstat(file); err != nil || info.IsDir() || r.rename(file, trash) == nil {
		return nil
	}
	return r.rename(file, file+oldSuffix)
}

// deleteOld deletes the discarded files that are outside the stage.
func (r *renames) deleteOld() {
	for _, step := range *r {
		if step.to == step.from+oldSuffix {
			_ = os.Remove(step.to)
		}
	}
}

// undo moves all files back. It stops at an error, so that an incomplete model has no configFile.
func (r *renames) undo() error {
	for _, step := range slices.Backward(*r) {
		removeEmptyTree(step.from) // the update may have replaced the file with a directory
		if err := move(step.to, step.from); err != nil {
			return err
		}
	}
	return nil
}

// removeEmptyTree removes a directory that contains only directories.
func removeEmptyTree(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			removeEmptyTree(filepath.Join(dir, e.Name()))
		}
	}
	_ = syscall.Rmdir(dir)
}

// move renames a file and creates the directories for it. Between file systems it copies the file.
func move(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	if err := os.Rename(from, to); !errors.Is(err, syscall.EXDEV) {
		return err
	}
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	p, err := openPart(to)
	if err != nil {
		return err
	}
	if err = p.restart(""); err == nil {
		_, err = io.Copy(p, f)
	}
	if err != nil {
		return errors.Join(err, p.drop())
	}
	if err := p.finish(); err != nil {
		return err
	}
	return os.Remove(from)
}
