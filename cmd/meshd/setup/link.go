package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// ownLinkSuffix ends the target of setup's links, which tells them from the user's.
const ownLinkSuffix = "/./"

// linkPart returns the part for a symbolic link to a folder. It removes the link if dir is "".
func linkPart(path, dir string) part {
	target, _ := filepath.Rel(filepath.Dir(path), dir)
	p := filePart(path, []byte(target+ownLinkSuffix))
	p.link = true
	p.unwanted = dir == ""
	return p
}

func isOwnLink(path string) bool {
	target, _ := os.Readlink(path)
	return strings.HasSuffix(target, ownLinkSuffix)
}

func (p part) editLink(undo bool) edit {
	e := edit{path: p.path, link: true}
	if target, err := os.Readlink(p.path); err == nil {
		e.old = []byte(target)
	}
	switch {
	case e.old != nil && !isOwnLink(p.path):
		e.new = e.old
	case !undo && !p.unwanted:
		e.new, _ = p.add(nil) // it returns the target
	}
	return e
}

func (e edit) describeLink() []byte {
	if e.new == nil {
		return fmt.Appendf(nil, "remove the link %s\n", e.path)
	}
	return fmt.Appendf(nil, "link for nerdctl: %s -> %s\n", e.path, e.new)
}

func (e edit) writeLink() error {
	if !e.changes() {
		return nil
	}
	if e.old != nil {
		if err := removeFile(e.path); err != nil {
			return err
		}
	}
	return os.Symlink(string(e.new), e.path)
}
