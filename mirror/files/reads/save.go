package reads

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/meshd-project/meshd/internal/atomicfile"
)

// saveDelay lets the results of many small files go to the disk together.
const saveDelay = time.Second

// load reads Config.File. Without it, the stored reads are never used again.
func (t *Table) load() {
	var records []record
	data, err := os.ReadFile(t.cfg.File)
	if err == nil {
		err = json.Unmarshal(data, &records)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			log.Warnw("cannot load the reads of files, reading such files again", "file", t.cfg.File, "err", err)
		}
		return
	}
	for _, r := range records {
		t.versions.Add(r.Key, &r)
	}
}

// noteChange has Config.File written soon. The caller holds t.mu.
func (t *Table) noteChange() {
	if t.saveSoon == nil && t.cfg.File != "" && !t.closed {
		t.saveSoon = time.AfterFunc(saveDelay, t.save)
	}
}

// save writes Config.File, if it is out of date.
func (t *Table) save() {
	t.saving.Lock()
	defer t.saving.Unlock()
	records, changed := t.takeChanges()
	if !changed {
		return
	}
	data, err := json.Marshal(records)
	if err == nil {
		err = atomicfile.WriteUnsynced(t.cfg.File, data)
	}
	if err != nil {
		log.Warnw("cannot save the reads of files", "file", t.cfg.File, "err", err)
	}
}

// takeChanges returns the records of the stored reads, the least recently used first.
func (t *Table) takeChanges() (records []record, changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.saveSoon == nil {
		return nil, false
	}
	t.saveSoon.Stop()
	t.saveSoon = nil
	for _, r := range t.versions.Values() {
		if t.stored(r).Read != 0 {
			records = append(records, *r)
		}
	}
	return records, true
}
