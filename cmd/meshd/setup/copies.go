package setup

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
)

// containerd fails every pull from a registry, even through a mirror, if its hosts.toml names a file
// that is missing. So setup's lines name only copies, which stay when the user renames or removes a
// certificate. A copy is a hard link if possible. Then it also follows a certificate that is
// overwritten, and a key keeps its owner and mode.

// withCopies returns the edit of a hosts.toml among those of its copies. In this order, the file
// never names a copy that is missing.
func withCopies(hosts edit) []edit {
	named, unused := copyEdits(filepath.Dir(hosts.path), hosts.new)
	return slices.Concat(named, []edit{hosts}, unused)
}

// copyEdits returns the edits that update the copies which the text of a hosts.toml in dir names,
// and those that remove all other copies. In place of the content, which may be a key, they have
// only the name of the original.
func copyEdits(dir string, text []byte) (named, unused []edit) {
	isNamed := func(name string) bool { return bytes.Contains(text, []byte(strconv.Quote(name))) }
	source := certificateFolder(dir)
	originals, _ := os.ReadDir(source) // it may not exist yet
	for _, f := range originals {
		if name := hostmirrors.CopyName(f.Name()); isNamed(name) {
			named = append(named, copyEdit(filepath.Join(source, f.Name()), filepath.Join(dir, name)))
		}
	}
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if hostmirrors.IsCopy(f.Name()) && !isNamed(f.Name()) {
			unused = append(unused, edit{path: filepath.Join(dir, f.Name()), old: []byte{}, isCopy: true, ownFolder: true})
		}
	}
	return named, unused
}

func copyEdit(original, path string) edit {
	e := edit{path: path, new: []byte(original), isCopy: true}
	if exists(path) && !differ(original, path) {
		e.old = e.new
	}
	return e
}

// differ reports whether two files are known to have different content. A user without sudo may be
// unable to read a key.
func differ(a, b string) bool {
	first, errFirst := os.ReadFile(a)
	second, errSecond := os.ReadFile(b)
	return errFirst == nil && errSecond == nil && !bytes.Equal(first, second)
}

func (e edit) describeCopy() []byte {
	if e.new == nil {
		return fmt.Appendf(nil, "remove the copy %s\n", e.path)
	}
	return fmt.Appendf(nil, "copy %s to %s\n", e.new, e.path)
}

// writeCopy makes the copy, also if only the original's inode or mode has changed. Nobody can read
// the copy who cannot read the original.
func (e edit) writeCopy() error {
	original, dir := target(string(e.new)), filepath.Dir(e.path)
	if isSameFile(original, e.path) {
		return nil
	}
	if err := makeFolder(dir); err != nil {
		return err
	}
	isPublic := isWorldReadable(original)
	mayLink := isPublic || isSameFile(filepath.Dir(original), dir) // else its folder may protect it
	if mayLink && replaceByHardLink(original, e.path) == nil {
		return atomicfile.SyncDir(dir)
	}
	mode := fs.FileMode(0o600)
	if isPublic {
		mode = 0o644
	}
	if !e.changes() && accessOf(e.path).mode == mode {
		return nil
	}
	data, err := os.ReadFile(original)
	if err != nil {
		return err
	}
	return atomicfile.Write(e.path, data, mode)
}

func replaceByHardLink(original, path string) error {
	draft := filepath.Join(filepath.Dir(path), "."+hostmirrors.CopyName(rand.Text()))
	if err := os.Link(original, draft); err != nil {
		return err
	}
	// The draft also stays if another setup has made the same link meanwhile.
	return errors.Join(os.Rename(draft, path), removeFile(draft))
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// isWorldReadable reports whether all users may read a file, and enter the folders above it.
func isWorldReadable(file string) bool {
	path, err := filepath.Abs(file)
	if err != nil {
		return false
	}
	for needed := fs.FileMode(0o004); ; needed = 0o001 {
		if info, err := os.Stat(path); err != nil || info.Mode()&needed == 0 {
			return false
		}
		if path == "/" {
			return true
		}
		path = filepath.Dir(path)
	}
}
