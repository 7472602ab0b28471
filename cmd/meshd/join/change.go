package join

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/node/mesh/p2p"
)

// file is the state of a file.
type file struct {
	path    string
	content []byte // nil if the file does not exist
	mode    fs.FileMode
	owner   owner
}

// readFile returns the present state of a file. It refuses a symbolic link: the node's user could
// put one into the data directory, and have root read or remove its target.
func readFile(path string) (file, error) {
	f := file{path: path, mode: 0o644, owner: thisUser()}
	opened, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return f, err
	}
	defer opened.Close()
	info, err := opened.Stat()
	if err != nil {
		return f, err
	}
	f.mode = info.Mode().Perm()
	f.owner = ownerIn(info)
	f.content, err = io.ReadAll(opened)
	return f, err
}

// readOperatorsFile is readFile for the settings and the key. It follows the operator's links, so
// that writing keeps them.
func readOperatorsFile(path string) (file, error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return readFile(path)
}

// write gives the file this state, in one step.
func (f file) write() error {
	if f.content == nil {
		return os.RemoveAll(f.path)
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o755); err != nil {
		return err
	}
	return atomicfile.WriteWith(f.path, f.content, func(tmp *os.File) error {
		return errors.Join(tmp.Chown(f.owner.uid, f.owner.gid), tmp.Chmod(f.mode))
	})
}

// edit is a file before and after the join.
type edit struct{ before, after file }

// change has all edits of a join, in the order in which they are written.
type change struct {
	edits   []edit
	written int // how many of them

	newKey     bool   // the key file changes
	backup     string // the file that gets the old key, "" if there is none
	isSameMesh bool   // the host has a key of the inviting mesh already
	leavesMesh bool   // the node has met hosts that do not have the invitation's key
}

// planKey begins a change with what has to be written for an invitation's key. hasMembers says
// whether the running node knows other hosts.
func planKey(h host, inv invitation, hasMembers bool) (*change, error) {
	oldKeys, _ := p2p.ReadSecretKeys(h.keyFile) // a damaged file is replaced
	find := func(id string) int {
		return slices.IndexFunc(oldKeys, func(k p2p.SecretKey) bool { return k.ID() == id })
	}
	if find(inv.Key.ID()) >= 0 {
		return &change{isSameMesh: true}, nil // during a rotation, the file keeps its other key
	}
	c := &change{newKey: true}
	content := inv.Key.File()
	if i := find(inv.OlderKeyID); i >= 0 {
		c.isSameMesh = true
		content = append(content, oldKeys[i].File()...) // for the hosts that lack the new key so far
	} else if err := c.planLeaving(h, hasMembers); err != nil {
		return nil, err
	}
	if err := c.planBackup(h, oldKeys); err != nil {
		return nil, err
	}
	return c, c.add(h.keyFile, func(f *file) error {
		f.mode = 0o600
		f.owner = h.keyOwner()
		f.content = content
		return nil
	})
}

// planLeaving makes the node forget its old mesh. It would keep dialing those hosts, and report
// them as lost.
func (c *change) planLeaving(h host, hasMembers bool) error {
	peers, err := readFile(h.peersFile())
	c.leavesMesh = hasMembers || len(peers.content) > 0
	if c.leavesMesh { // even if the file is missing now, the node writes it when it stops
		c.edits = append(c.edits, edit{before: peers, after: file{path: peers.path}})
	}
	return err
}

// planBackup copies the key file. The copy has the key's id in its name, so that later joins do not
// overwrite it.
func (c *change) planBackup(h host, keys []p2p.SecretKey) error {
	old, err := readOperatorsFile(h.keyFile)
	if err != nil || len(old.content) == 0 {
		return err
	}
	id := "damaged"
	if len(keys) > 0 {
		id = keys[0].ID()
	}
	c.backup = h.keyFile + "." + id + ".bak"
	return c.add(c.backup, func(f *file) error {
		*f = file{path: f.path, content: old.content, mode: 0o600, owner: thisUser()}
		return nil
	})
}

func (c *change) planSettings(h host, settings []setting) error {
	return c.add(h.configFile, func(f *file) (err error) {
		f.content, err = withSettings(h.configFile, f.content, settings)
		return err
	})
}

// add notes an edit of a file, unless the content stays as it is.
func (c *change) add(path string, modify func(*file) error) error {
	before, err := readOperatorsFile(path)
	if err != nil {
		return err
	}
	after := before
	if err := modify(&after); err != nil {
		return err
	}
	if !bytes.Equal(before.content, after.content) {
		c.edits = append(c.edits, edit{before, after})
	}
	return nil
}

func (c *change) write() error {
	for _, e := range c.edits {
		if err := e.after.write(); err != nil {
			return err
		}
		c.written++
	}
	return nil
}

// restore undoes write. It stops at an error, so the backup stays unless the old key is in place.
func (c *change) restore() error {
	for ; c.written > 0; c.written-- {
		if err := c.edits[c.written-1].before.write(); err != nil {
			return err
		}
	}
	return nil
}

// apply writes the files and restarts the service.
func (c *change) apply(ctx context.Context, s *service) error {
	if c.leavesMesh {
		// The node says goodbye with its old key, and saves its peers for the last time.
		if err := s.do(ctx, "stop"); err != nil {
			return err
		}
	}
	if err := c.write(); err != nil {
		return err
	}
	if len(c.edits) == 0 {
		return s.do(ctx, "start")
	}
	return s.do(ctx, "restart")
}

// resume puts the service into its former state, after restore.
func (c *change) resume(ctx context.Context, s *service, wasActive bool) error {
	switch {
	case !wasActive:
		return s.do(ctx, "stop")
	case len(c.edits) > 0:
		return s.do(ctx, "restart")
	}
	return nil
}
