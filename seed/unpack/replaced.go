package unpack

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/meshd-project/meshd/internal/atomicfile"
)

// maxPulled is how many images are remembered. Older ones are left to the runtime.
const maxPulled = 1024

// replaced removes the images that meshd has pulled by a tag, once no tag names them any more and
// no container uses them. Images that the runtime had before, or that meshd was asked for by
// digest, stay.
type replaced struct {
	file string // has the IDs, one a line

	mu  sync.Mutex // guards ids and the file
	ids []string   // the oldest first
}

func openReplaced(file string) *replaced {
	data, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("cannot read which images were unpacked: replaced versions of them will stay", "err", err)
	}
	return &replaced{file: file, ids: strings.Fields(string(data))}
}

// add records that meshd has pulled an image by a tag.
func (r *replaced) add(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.ids, id) {
		r.ids = append(r.ids[max(0, len(r.ids)+1-maxPulled):], id)
		r.save()
	}
}

// forget leaves an image to the runtime.
func (r *replaced) forget(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.Index(r.ids, id); i >= 0 {
		r.ids = slices.Delete(r.ids, i, i+1)
		r.save()
	}
}

// save writes the file. mu is held.
func (r *replaced) save() {
	if err := atomicfile.Write(r.file, []byte(strings.Join(r.ids, "\n")+"\n"), 0o600); err != nil {
		log.Warnw("cannot store which images were unpacked", "err", err)
	}
}

func (r *replaced) all() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.ids)
}

// remove removes what has been replaced. What fails is tried again with the next call.
func (r *replaced) remove(ctx context.Context, c client) {
	ids := r.all()
	if len(ids) == 0 {
		return
	}
	images, err := c.list(ctx)
	if err != nil {
		return
	}
	for _, id := range ids {
		switch i := slices.IndexFunc(images, func(s stored) bool { return s.id == id }); {
		case i < 0:
			r.forget(id)
		case len(images[i].tags) == 0 && !images[i].pinned:
			if err := r.removeUnused(ctx, c, images[i]); err != nil && ctx.Err() == nil {
				log.Infow("replaced image not removed", "blob", id, "err", err)
			}
		}
	}
}

func (r *replaced) removeUnused(ctx context.Context, c client, s stored) error {
	used, err := c.used(ctx)
	if err != nil || slices.ContainsFunc(used, func(u string) bool { return u == s.id || slices.Contains(s.digests, u) }) {
		return err
	}
	if err := c.remove(ctx, s); err != nil {
		return err
	}
	log.Infow("replaced image removed", "blob", s.id)
	r.forget(s.id)
	return nil
}
