package get

import (
	"encoding/json"
	"errors"
	"io"
	"os"

	"github.com/meshd-project/meshd/internal/atomicfile"
)

// syncEvery is the number of bytes after which a part is synced in the background. The disk thus
// works during the download, and little is left to wait for at its end or to lose in a crash.
const syncEvery = 16 << 20

// partSuffix ends the name of an incomplete file or directory.
const partSuffix = ".meshd-part"

// part is an incomplete file beside its target. A state file has its version and how many of its
// bytes are known to be on disk. A later run continues from there, if the version is still the
// same.
type part struct {
	target string
	f      *os.File
	tag    string // version of the bytes; "" if the download cannot be resumed
	off    int64  // where the next byte goes
	synced int64  // off when the last sync began

	syncing chan error // gets the result of the sync in the background; nil if there is none
	syncErr error      // the result of the last sync
}

// partState is the content of the state file.
type partState struct {
	Tag    string `json:"version"`
	Synced int64  `json:"synced"` // bytes
}

// openPart opens the part for a target, or returns errLocked. If an earlier run has left a part, it
// continues that part.
func openPart(target string) (*part, error) {
	p := &part{target: target}
	var err error
	if p.f, err = openLocked(p.name()); err != nil {
		return nil, err
	}
	if err := p.resume(); err != nil {
		_ = p.f.Close()
		return nil, err
	}
	return p, nil
}

// dropPart deletes the part for a target, if there is one that no process is writing.
func dropPart(target string) {
	if !exists(target + partSuffix) {
		return
	}
	if p, err := openPart(target); err == nil {
		_ = p.drop()
	}
}

func (p *part) name() string      { return p.target + partSuffix }
func (p *part) stateName() string { return p.name() + ".json" }

// resume continues the part of an earlier run after the synced bytes. Without a valid state file
// it starts from the beginning.
func (p *part) resume() error {
	info, err := p.f.Stat()
	if err != nil {
		return err
	}
	var s partState
	raw, err := os.ReadFile(p.stateName())
	if err != nil || json.Unmarshal(raw, &s) != nil || s.Synced < 0 || s.Synced > info.Size() || s.Tag == "" {
		return p.restart("")
	}
	p.tag, p.off, p.synced = s.Tag, s.Synced, s.Synced
	return p.f.Truncate(p.off)
}

// restart discards all bytes of the part. The bytes that are written from now on belong to the
// version tag.
func (p *part) restart(tag string) error {
	if err := p.awaitSync(); err != nil {
		return err
	}
	p.tag, p.off, p.synced = tag, 0, 0
	if err := os.Remove(p.stateName()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return p.f.Truncate(0)
}

// Write appends b.
func (p *part) Write(b []byte) (int, error) {
	n, err := p.f.WriteAt(b, p.off)
	p.off += int64(n)
	busy := p.syncing != nil && len(p.syncing) == 0
	if err == nil && !busy && p.off-p.synced >= syncEvery {
		err = p.startSync()
	}
	return n, err
}

// startSync starts to sync all bytes in the background, unless the sync before has failed.
func (p *part) startSync() error {
	if err := p.awaitSync(); err != nil {
		return err
	}
	state, result := partState{Tag: p.tag, Synced: p.off}, make(chan error, 1)
	p.synced, p.syncing = p.off, result
	go func() { result <- p.save(state) }()
	return nil
}

// awaitSync waits for the sync in the background, if there is one. After a failure it keeps
// returning the error, because the kernel reports lost bytes only once.
func (p *part) awaitSync() error {
	if p.syncing != nil {
		p.syncErr, p.syncing = <-p.syncing, nil
	}
	return p.syncErr
}

// sync syncs all bytes and waits for the result.
func (p *part) sync() error {
	if err := p.startSync(); err != nil {
		return err
	}
	return p.awaitSync()
}

// save makes the bytes durable and then records them in the state file, if they can be resumed.
func (p *part) save(s partState) error {
	if err := p.f.Sync(); err != nil || s.Tag == "" {
		return err
	}
	raw, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return atomicfile.WriteUnsynced(p.stateName(), raw)
}

// replay writes all bytes of the part to w, such as a hash that has not seen them.
func (p *part) replay(w io.Writer) error {
	_, err := io.Copy(w, io.NewSectionReader(p.f, 0, p.off))
	return err
}

// finish moves the complete file to its target. If that fails, the part is kept.
func (p *part) finish() error {
	if err := errors.Join(p.f.Sync(), p.awaitSync()); err != nil {
		return errors.Join(err, p.f.Close())
	}
	if err := os.Rename(p.name(), p.target); err != nil {
		return errors.Join(err, p.keep())
	}
	_ = os.Remove(p.stateName())
	return p.f.Close()
}

// keep closes the part. It leaves the part for a later run if that could resume the download, and
// otherwise deletes it.
func (p *part) keep() error {
	if p.off == 0 || p.tag == "" {
		return p.drop()
	}
	return errors.Join(p.sync(), p.f.Close())
}

// drop deletes the part.
func (p *part) drop() error {
	_ = p.awaitSync()
	_ = os.Remove(p.stateName())
	return errors.Join(os.Remove(p.name()), p.f.Close())
}
