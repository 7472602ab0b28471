package preheat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meshd-project/meshd/internal/atomicfile"
	"github.com/meshd-project/meshd/internal/oci"
)

// maxRecord is the maximum size of a job's file in bytes.
const maxRecord = 64 << 20

// crashFile is the name of the file in the jobs' directory in which package crashes counts the
// crashes.
const crashFile = "running"

// jobDir stores jobs in a directory, each in a file ID.json with mode 0600. Files are replaced
// atomically and contain no secrets. The directory is created with the first job.
type jobDir struct{ dir string }

// record is the content of a job's file.
type record struct {
	Job
	Timeout     time.Duration `json:"timeout"`
	Kept        bool          `json:"kept,omitempty"`
	Wish        int64         `json:"wish,omitempty"`
	OwnPlatform bool          `json:"own_platform,omitempty"`
}

// record returns what is stored of the job, given a view of it.
func (j *job) record(view Job) record {
	return record{view, j.request.Timeout, j.request.Kept, j.request.Wish, j.request.ownPlatform}
}

func (d jobDir) path(id ID) string { return filepath.Join(d.dir, id.String()+".json") }

// write stores a job. It does not sync: after a power failure an older state may be on disk, and
// the job runs again.
func (d jobDir) write(r record) error {
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(d.dir, 0o700); err != nil {
		return err
	}
	return atomicfile.WriteUnsynced(d.path(r.ID), data)
}

// remove deletes the file of a job.
func (d jobDir) remove(id ID) error { return os.Remove(d.path(id)) }

// read returns the jobs of an owner in no particular order. It deletes damaged files and those of
// other owners.
func (d jobDir) read(owner uint32) (jobs []*job, err error) {
	entries, err := os.ReadDir(d.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.Name() == crashFile {
			continue
		}
		path := filepath.Join(d.dir, e.Name())
		stem, ok := strings.CutSuffix(e.Name(), ".json")
		id, err := ParseID(stem)
		var j *job
		if ok && err == nil && id.tag() == owner {
			j, err = readJob(path, id)
		}
		if j == nil {
			log.Warnw("deleting invalid file of a preheat job", "file", path, "err", err)
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			continue
		}
		jobs = append(jobs, j)
	}
	return jobs, nil
}

// readJob reads the file of the job with this ID.
func readJob(path string, id ID) (*job, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.Size() > maxRecord {
		return nil, fmt.Errorf("%d bytes", info.Size())
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parseJob(data, id)
}

// parseJob reads the content of a job's file. A job that has not ended is queued again.
func parseJob(data []byte, id ID) (*job, error) {
	var r record
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, err
	}
	image, err := ParseImage(r.Image, oci.DockerHub)
	if err != nil {
		return nil, err
	}
	request, err := Request{
		Image: image, Files: r.Patterns, Platforms: r.Platforms, Scope: r.Scope, Unpack: r.Unpack, Timeout: r.Timeout,
		Kept: r.Kept, Wish: r.Wish, ownPlatform: r.OwnPlatform,
	}.withDefaults()
	if err != nil {
		return nil, err
	}
	switch {
	case r.ID != id || len(r.Layers) > maxLayers || len(r.LeftOut) > maxLayers+maxManifests:
		return nil, fmt.Errorf("%w: ID %s in the file of %s", ErrInvalid, r.ID, id)
	case r.State == Queued || r.State == Running:
		return newJob(id, request, r.Created), nil
	case !r.State.Ended():
		return nil, fmt.Errorf("%w: state %q", ErrInvalid, r.State)
	}
	j := &job{Job: r.Job, request: request, states: make([]blobStates, len(r.Nodes))}
	for i, n := range r.Nodes {
		switch len(n.Layers) {
		case 0:
			continue
		case len(r.Layers):
			j.states[i] = newBlobStates(len(r.Layers))
		default:
			return nil, fmt.Errorf("%w: %d layers of %d", ErrInvalid, len(n.Layers), len(r.Layers))
		}
		for k, l := range n.Layers {
			j.states[i].set(report{Layer: k, State: l.State, Bytes: l.Bytes, Reason: l.Reason}, r.Layers[k].Size)
		}
		j.Nodes[i].Layers = nil
	}
	return j, nil
}
