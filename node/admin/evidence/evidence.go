// Package evidence keeps signed proofs that peers sent wrong data, for the operator to look at.
package evidence

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/fileperm"
)

var log = logging.Logger("meshd/evidence")

const (
	maxFiles    = 256
	maxFileSize = 16 << 10 // bytes
)

// Dir is a directory with one file for each proof. When there are too many, the oldest are
// deleted. Its methods may be called concurrently.
type Dir struct {
	path string
	mu   sync.Mutex
}

// In returns the Dir for the directory at path. Save creates the directory if it does not exist.
func In(path string) *Dir { return &Dir{path: path} }

// Save writes a proof to disk. If that fails, it only logs the error, because the proof is not
// lost: the exchange has written it to the log.
func (d *Dir) Save(e exchange.Evidence) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.write(e); err != nil {
		log.Errorw("cannot save evidence", "peer", e.Peer, "blob", e.Digest, "piece", e.Piece, "err", err)
	}
}

func (d *Dir) write(e exchange.Evidence) error {
	if err := os.MkdirAll(d.path, 0o700); err != nil {
		return err
	}
	for names := d.names(); len(names) >= maxFiles; names = names[1:] {
		if err := os.Remove(filepath.Join(d.path, names[0])); err != nil {
			return err
		}
	}
	raw, err := json.MarshalIndent(e, "", "  ")
	if err != nil {
		return err
	}
	name := fmt.Sprintf("%s-%s-%d.json", e.Time.UTC().Format("20060102T150405.000000000"), e.Peer, e.Piece)
	return atomicfile.Write(filepath.Join(d.path, name), append(raw, '\n'), 0o600)
}

// names returns the names of the files with proofs, the oldest first.
func (d *Dir) names() []string {
	names, _ := fs.Glob(os.DirFS(d.path), "*.json") // the pattern is valid
	return names
}

// List returns the saved proofs, the newest first. It skips files that do not hold a valid proof.
func (d *Dir) List() []exchange.Evidence {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := []exchange.Evidence{}
	for _, name := range slices.Backward(d.names()) {
		raw, err := fileperm.ReadTrusted(filepath.Join(d.path, name), maxFileSize)
		var e exchange.Evidence
		if err == nil {
			err = json.Unmarshal(raw, &e)
		}
		if err == nil {
			err = e.Check()
		}
		if err != nil {
			log.Warnw("skipping invalid evidence", "file", name, "err", err)
			continue
		}
		out = append(out, e)
	}
	return out
}
