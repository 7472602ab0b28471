// Package crashes prevents a crash loop caused by work that a node resumes at each start.
//
// A file says how often in a row each piece of work has begun without coming to an end. A clean
// stop ends the work, so only crashes, kills and power cuts count. They count for all work that
// was running, because nobody knows which of it was to blame.
package crashes

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/internal/atomicfile"
)

var log = logging.Logger("meshd/crashes")

// Limit is how many crashes in a row it takes until work is given up.
const Limit = 3

// ErrTooMany is the error of work that is given up.
var ErrTooMany = fmt.Errorf("given up: meshd crashed or was killed %d times in a row while this ran", Limit)

// Counter counts crashes by the name of the work. It is safe for concurrent use.
type Counter struct {
	path string

	mu    sync.Mutex     // guards begun and the file
	begun map[string]int // runs without an end, the present one included
}

// Open reads the counts of earlier runs from a file, which exists only while there are any. If it
// is damaged, all work gets a new chance.
func Open(path string) *Counter {
	c := &Counter{path: path}
	if data, err := os.ReadFile(path); err != nil || json.Unmarshal(data, &c.begun) != nil || c.begun == nil {
		c.begun = make(map[string]int)
	}
	return c
}

// Run calls work and returns its error. If the last Limit runs with this name have not returned,
// it returns ErrTooMany instead, until Forget is called.
func (c *Counter) Run(name string, work func() error) error {
	if !c.begin(name) {
		return ErrTooMany
	}
	err := work()
	c.Forget(name) // not deferred: a panic has to leave the count
	return err
}

func (c *Counter) begin(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.begun[name] >= Limit {
		return false
	}
	c.begun[name]++
	c.save()
	return true
}

// Forget drops the count for a name.
func (c *Counter) Forget(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.begun[name]; ok {
		delete(c.begun, name)
		c.save()
	}
}

// save writes the file. It does not wait for the disk, because the kernel outlives a crash of the
// process. The work goes on if the disk is full. mu is held.
func (c *Counter) save() {
	var err error
	if len(c.begun) == 0 {
		err = os.Remove(c.path)
	} else {
		data, _ := json.Marshal(c.begun) // strings and numbers always marshal
		err = atomicfile.WriteUnsynced(c.path, data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Debugw("cannot store crash counts", "file", c.path, "err", err)
	}
}
