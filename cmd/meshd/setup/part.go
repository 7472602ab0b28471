package setup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/meshd-project/meshd/internal/textfile"
)

// backupSuffix is added to the name of a changed file for the backup beside it.
const backupSuffix = ".before-meshd"

// part is what setup adds to one configuration file of a client. The functions add and remove get
// the content of the file, nil if it does not exist, and return the new content. Both are without a
// UTF-8 byte-order mark. If remove returns nil, nothing is left and the file is deleted. Errors name
// the file.
type part struct {
	path   string
	add    func(old []byte) ([]byte, error)
	remove func(old []byte) ([]byte, error)
	reload string // the command that makes the client read the file again; "" if it does so by itself
	note   string // what the user should know when the part is added

	reloadAfterUndo string // replaces reload after --undo, if it is set

	ownFolder bool // the folder is removed with the file, if nothing else is in it
	link      bool // the file is a symbolic link, and its content is the target
	unwanted  bool // setup removes the part instead of adding it
	noBackup  bool // the client might read a backup beside the file too

	// unmarked means that the file has no marks that show what setup has added. The backup shows
	// that instead. It is empty if there was no file.
	unmarked bool

	access, accessAfterUndo *access // nil keeps that of the file

	layer layer
}

// layer is a second change to a part's file, which is added and removed independently. The part
// and its backup see the file without the layer.
type layer struct {
	remove func(old []byte) ([]byte, error) // nil if the file does not have the layer
	add    func(old []byte) ([]byte, error) // nil if it is not to have it
	reload string                           // replaces that of the part if the layer changes
}

// filePart returns the part for a file that is all setup's own.
func filePart(path string, content []byte) part {
	return part{path: path, noBackup: true, ownFolder: true, remove: removeAll, add: func([]byte) ([]byte, error) { return content, nil }}
}

func removeAll([]byte) ([]byte, error) { return nil, nil }

// edit returns the edit that adds the part, or that removes it.
func (p part) edit(undo bool) (edit, error) {
	if p.link {
		return p.editLink(undo), nil
	}
	old, err := readFile(p.path)
	if err != nil {
		return edit{}, err
	}
	below, err := applyIfSet(p.layer.remove, old)
	if err != nil {
		return edit{}, err
	}
	compute := p.install
	if undo || p.unwanted {
		compute = p.undo
	}
	e, err := compute(below)
	if err != nil {
		return e, err
	}
	if undo {
		p.layer.add = nil
	}
	if layered, _ := applyIfSet(p.layer.add, below); !bytes.Equal(layered, old) {
		e.reload = p.layer.reload
	}
	e.old = old
	e.ownFolder = p.ownFolder || filepath.Base(p.path) == hostsFile
	e.new, err = applyIfSet(p.layer.add, e.new)
	return e, err
}

func applyIfSet(change func([]byte) ([]byte, error), text []byte) ([]byte, error) {
	if change == nil {
		return text, nil
	}
	return change(text)
}

// edit is a planned change of one file, with its old and its new content. If old is nil, there is
// no file yet; if new is nil, the file is deleted.
type edit struct {
	path       string
	old, new   []byte
	access     *access // nil keeps that of the file
	backup     bool    // write a backup of the old content
	ownFolder  bool    // see part
	link       bool    // see part
	isCopy     bool    // the file is a copy of a certificate, see copyEdits
	dropBackup bool    // delete the backup
	reload     string  // see part
	note       string  // what the user should know, "" for nothing
}

// install returns the edit that adds the part.
func (p part) install(old []byte) (edit, error) {
	e := edit{path: p.path, old: old, access: p.access, reload: p.reload, note: p.note}
	var err error
	e.new, err = keepMark(p.add)(e.old)
	onlyMoves := e.old != nil && equalButForPort(e.old, e.new) // the backup from before setup stays
	e.backup = e.changes() && (e.old != nil || p.unmarked) && e.new != nil && !p.noBackup && !onlyMoves
	return e, err
}

// undo returns the edit that removes the part. If the file is what setup made of the backup, it
// restores the backup. Otherwise somebody has changed the file since, and only the part is
// removed.
func (p part) undo(old []byte) (edit, error) {
	p.add, p.remove = keepMark(p.add), keepMark(p.remove)
	e := edit{path: p.path, old: old, access: p.accessAfterUndo, reload: cmp.Or(p.reloadAfterUndo, p.reload), dropBackup: true}
	if old == nil {
		return e, nil
	}
	before, err := readFile(p.path + backupSuffix)
	if err != nil {
		return e, err
	}
	if p.unmarked {
		if before == nil {
			return p.keep(e)
		}
		if len(before) == 0 {
			before = nil
		}
	}
	if after, err := p.add(before); err == nil && equalButForPort(after, e.old) && !bytes.Equal(before, e.old) {
		e.new, err = p.remove(before) // an earlier setup may have added something too
		return e, err
	}
	e.new, err = p.remove(e.old)
	return e, err
}

// keep returns an edit that leaves the file alone. It is for a file without a backup, so that
// nothing shows that setup has changed it.
func (p part) keep(e edit) (edit, error) {
	without, err := p.remove(e.old)
	if !bytes.Equal(without, e.old) {
		e.note = fmt.Sprintf("%s names the mirror, but there is no backup %s, so it is not from setup and stays: remove it by hand if you want",
			p.path, filepath.Base(p.path)+backupSuffix)
	}
	e.new = e.old
	return e, err
}

func (e edit) changes() bool {
	return !bytes.Equal(e.old, e.new) || (e.old == nil) != (e.new == nil)
}

// diff returns the edit as a diff without secrets, because the output may be logged.
func (e edit) diff() []byte {
	if e.link {
		return e.describeLink()
	}
	if e.isCopy {
		return e.describeCopy()
	}
	before, after := e.path, e.path
	if e.old == nil {
		before = "/dev/null"
	}
	if e.new == nil {
		after = "/dev/null"
	}
	if text := diff.Diff(before, hideSecrets(e.old), after, hideSecrets(e.new)); text != nil {
		return text
	}
	return []byte(e.path + ": a secret changes\n")
}

var (
	userInfo = regexp.MustCompile(`(://|^|["'=])[^/\s"]+@`) // user and password in a URL, whose scheme may be missing
	// secretValue matches the value of a key such as authorization or password.
	secretValue = regexp.MustCompile(`(?i)((?:auth|password|passwd|secret|token)[\w-]*["']?\s*[:=]\s*\[?\s*["'])[^"']+`)
)

// hideSecrets returns a file as UTF-8, with dots in place of passwords and tokens.
func hideSecrets(data []byte) []byte {
	if text, err := textfile.Decode(data); err == nil {
		data = text
	}
	data = userInfo.ReplaceAll(data, []byte("${1}...@"))
	return secretValue.ReplaceAll(data, []byte("${1}..."))
}

// write carries out the edit. The backup is written first.
func (e edit) write() error {
	if e.backup {
		if err := backUp(e.path); err != nil {
			return fmt.Errorf("back up %s: %w", e.path, err)
		}
	}
	var err error
	switch {
	case e.new == nil && e.old == nil:
	case e.new == nil:
		err = removeFile(e.path)
	case e.link:
		err = e.writeLink()
	case e.isCopy:
		err = e.writeCopy()
	case e.changes(), e.access != nil && *e.access != *accessOf(e.path):
		err = writeFile(e.path, e.new, e.access)
	}
	if err == nil && e.dropBackup && exists(e.path+backupSuffix) {
		err = removeFile(e.path + backupSuffix)
	}
	if e.ownFolder && e.changes() && e.new == nil {
		_ = syscall.Rmdir(filepath.Dir(e.path)) // clients would prefer even an empty folder to _default
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", e.path, err)
	}
	return nil
}

// errUnchanged is the end of every error that says why setup cannot change a file. It tells the
// user that the file is as before.
var errUnchanged = errors.New("the file is not changed")
