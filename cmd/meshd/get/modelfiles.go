package get

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/meshd-project/meshd/mirror/hub"
)

// The time for a small file is mostly the wait for a response, so several are downloaded at once.
// A large file fills the link by itself, because the node reads it on several connections.
const (
	smallFile   = 8 << 20 // bytes
	smallAtOnce = 8       // as many as the hub's own client downloads
)

// batch downloads the files that a model's directory lacks to the stage.
type batch struct {
	model    *Model
	revision revision
	stage    *stage

	// pending has the files whose last event is still to come. The event "done" tells a program
	// that it can open the file, so it has to wait until the files are installed.
	pending []Progress

	mu       sync.Mutex // guards lastNote, and is held during a call of Model.Note
	lastNote string
}

// getFiles downloads files to the stage, the small ones first, and then calls install.
func (m *Model) getFiles(ctx context.Context, r revision, s *stage, files []hub.Listed, install func() error) (err error) {
	b := &batch{model: m, revision: r, stage: s}
	r.source.note = b.note
	defer func() {
		for _, p := range b.pending {
			p.Done(withExitCode(ctx, err))
		}
	}()
	var small []hub.Listed
	var groups [][]hub.Listed
	for _, f := range files {
		if f.Size <= smallFile && !m.oneByOne {
			small = append(small, f)
		} else {
			groups = append(groups, []hub.Listed{f})
		}
	}
	if len(small) > 0 {
		groups = append([][]hub.Listed{small}, groups...)
	}
	for _, group := range groups {
		if err := b.getTogether(ctx, group); err != nil {
			return err
		}
	}
	return install()
}

// getTogether downloads smallAtOnce files at a time. The first failure ends the other downloads. A
// person sees one progress bar for all the files, and a program gets events for each.
func (b *batch) getTogether(ctx context.Context, files []hub.Listed) (err error) {
	m := b.model
	name := filepath.Join(m.Target, files[0].Path)
	if len(files) > 1 {
		name = fmt.Sprintf("%s (%d small files)", filepath.Clean(m.Target), len(files))
	}
	sum := &sumProgress{shown: m.Progress(name)}
	_, events := sum.shown.(*eventLines)
	if !events {
		defer func() { sum.shown.Done(err) }()
	}
	for _, f := range files {
		sum.size += f.Size
	}
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(smallAtOnce)
	for _, f := range files {
		if running.Err() != nil {
			break
		}
		p := sum.file()
		if events {
			p = m.Progress(filepath.Join(m.Target, f.Path))
			b.pending = append(b.pending, p)
		}
		g.Go(func() error {
			if err := b.getFile(running, f, p); err != nil {
				return fmt.Errorf("%s: %w", f.Path, err)
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// getFile downloads one file, unless the stage has it already.
func (b *batch) getFile(ctx context.Context, f hub.Listed, progress Progress) error {
	target := b.stage.path(f)
	if isAt(ctx, f, target) {
		progress.Start("an earlier run", f.Size, f.Size)
		return nil
	}
	j := &Job{
		File: b.model.request(b.revision, f), Sources: []Source{b.revision.source}, Target: target,
		Limit: b.model.Limit, Progress: withoutDone{progress}, Note: b.note,
	}
	if f.SHA256 != "" {
		j.Digest = "sha256:" + f.SHA256
	}
	err := j.Run(ctx)
	if err == nil && f.SHA256 == "" {
		err = withExitCode(ctx, verifySmall(ctx, f, target))
	}
	return err
}

// note shows a message to the user, unless another download has just shown the same one.
func (b *batch) note(s string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s != b.lastNote {
		b.model.Note(s)
	}
	b.lastNote = s
}
