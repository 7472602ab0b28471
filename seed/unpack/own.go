package unpack

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/meshd-project/meshd/internal/atomicfile"
)

// maxOwn is how many images are remembered. Older ones are left to the runtime.
const maxOwn = 1024

// ownImages tracks the images that meshd may remove, and removes them once meshd has moved their
// tags and no container uses them. An image is meshd's own if meshd's pull by a tag has brought it
// into the runtime. It permanently stops being meshd's own when anybody else changes or claims it,
// or when meshd cannot tell whether that has happened.
type ownImages struct {
	path string

	// turn is a lock that guards the fields below and the file. It is held while the runtime is
	// asked, so that its answers are applied in order.
	turn  chan struct{}
	state ownState
	saved []ownImage // what the file has
	pulls []*ownPull
}

// ownState is the content of the file.
type ownState struct {
	Images []ownImage `json:"images"` // the oldest first
	Cursor int64      `json:"cursor"` // see client.claims
}

// ownImage is an image as meshd has left it. See stored for the fields.
type ownImage struct {
	ID      string   `json:"id"`
	Birth   string   `json:"birth"`
	Tags    []string `json:"tags"`
	Digests []string `json:"digests"`
}

func (i ownImage) equal(o ownImage) bool {
	return i.ID == o.ID && i.Birth == o.Birth && slices.Equal(i.Tags, o.Tags) && slices.Equal(i.Digests, o.Digests)
}

// isCalled reports whether a name refers to this image regardless of tags: it has one of the
// image's digests, or is the beginning of its ID.
func (i ownImage) isCalled(name string) bool {
	if _, d, ok := strings.Cut(name, "@"); ok {
		return slices.ContainsFunc(i.Digests, func(own string) bool { return strings.HasSuffix(own, "@"+d) })
	}
	hex := strings.TrimPrefix(name, "sha256:")
	return hex != "" && strings.HasPrefix(strings.TrimPrefix(i.ID, "sha256:"), hex)
}

// ownPull is a pull by a tag that meshd has asked for.
type ownPull struct {
	image   Image
	staged  string
	before  []stored // the runtime's images
	claimed bool     // somebody else may want the image
	ended   atomic.Bool
}

// movesTag reports whether the pull may give an image this tag, or take it away.
func (p *ownPull) movesTag(tag string) bool {
	return shortName(tag) == shortName(p.image.Name()) || tag == p.staged
}

// addsDigest reports whether the pull may give an image this REPOSITORY@DIGEST. podman lists the
// digest of the platform too.
func (p *ownPull) addsDigest(name string) bool {
	repository, _, _ := strings.Cut(name, "@")
	return shortName(repository) == shortName(p.image.Repository) || strings.HasPrefix(p.staged, repository+"@")
}

// shortName returns a name without what dockerd leaves out for Docker Hub.
func shortName(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, "docker.io/"), "library/")
}

func openOwnImages(path string) *ownImages {
	o := &ownImages{path: path, turn: make(chan struct{}, 1)}
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warnw("cannot read which images were unpacked: replaced versions of them will stay", "err", err)
	}
	// Earlier releases wrote only IDs, which do not tell whether anybody has claimed the images.
	if json.Unmarshal(data, &o.state) != nil {
		o.state = ownState{}
	}
	o.saved = slices.Clone(o.state.Images)
	return o
}

// change calls f while it holds the turn, and saves the images if f has changed them.
func (o *ownImages) change(ctx context.Context, f func(context.Context) error) error {
	select {
	case o.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-o.turn }()
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	o.pulls = slices.DeleteFunc(o.pulls, func(p *ownPull) bool { return p.ended.Load() })
	err := f(ctx)
	if !slices.EqualFunc(o.saved, o.state.Images, ownImage.equal) {
		o.save()
	}
	return err
}

// save writes the file. If that fails, it removes the file, which may name images that are claimed.
func (o *ownImages) save() {
	data, _ := json.Marshal(o.state)
	if err := atomicfile.Write(o.path, data, 0o600); err != nil {
		log.Warnw("cannot store which images were unpacked", "err", err)
		_ = os.Remove(o.path)
	}
	o.saved = slices.Clone(o.state.Images)
}

// begin notes which images the runtime has before a pull. The caller calls end after the pull.
func (o *ownImages) begin(ctx context.Context, c client, i Image, staged string) (*ownPull, error) {
	p := &ownPull{image: i, staged: staged}
	return p, o.change(ctx, func(ctx context.Context) (err error) {
		if p.before, err = c.list(ctx); err != nil {
			return err
		}
		p.claimed = !o.review(ctx, c, p.before)
		if i.Tag != "" {
			o.pulls = append(o.pulls, p)
		}
		return nil
	})
}

// end makes the image of a pull meshd's own if it is new, and nobody else has asked for it.
func (o *ownImages) end(ctx context.Context, c client, p *ownPull) {
	defer p.ended.Store(true)
	_ = o.change(ctx, func(ctx context.Context) error {
		images, err := c.list(ctx)
		if err != nil || !o.review(ctx, c, images) || p.claimed || p.image.Tag == "" {
			return err
		}
		for _, s := range images {
			isNew := !slices.ContainsFunc(p.before, func(b stored) bool { return b.id == s.id })
			if isNew && s.is(p.image.Digest) && s.birth != "" && o.pullsExplain(ownImage{}, s) {
				o.state.Images = append(o.state.Images[max(0, len(o.state.Images)+1-maxOwn):], s.asOwn())
			}
		}
		return nil
	})
}

func (s stored) asOwn() ownImage {
	return ownImage{s.id, s.birth, slices.Sorted(slices.Values(s.tags)), slices.Sorted(slices.Values(s.digests))}
}

// tidy removes the images that have been replaced. What fails is tried again with the next call.
func (o *ownImages) tidy(ctx context.Context, c client) {
	_ = o.change(ctx, func(ctx context.Context) error {
		if len(o.state.Images) == 0 {
			return nil
		}
		images, err := c.list(ctx)
		if err != nil || !o.review(ctx, c, images) {
			return err
		}
		for _, s := range images {
			// The only name with a digest that meshd gives is the staged one.
			tagged := slices.ContainsFunc(s.tags, func(tag string) bool { return !strings.Contains(tag, "@") })
			comesBack := slices.ContainsFunc(o.pulls, func(p *ownPull) bool { return s.is(p.image.Digest) })
			own := slices.ContainsFunc(o.state.Images, func(i ownImage) bool { return i.ID == s.id })
			if !own || tagged || comesBack || s.pinned {
				continue
			}
			if err := o.removeUnused(ctx, c, s); err != nil && ctx.Err() == nil {
				log.Infow("replaced image not removed", "blob", s.id, "err", err)
			}
		}
		return nil
	})
}

func (o *ownImages) removeUnused(ctx context.Context, c client, s stored) error {
	if used, err := c.isUsed(ctx, s); err != nil || used {
		return err
	}
	if err := c.remove(ctx, s); err != nil {
		return err
	}
	log.Infow("replaced image removed", "blob", s.id)
	o.forget(s.id)
	return nil
}

// review compares meshd's own images with those of the runtime, and forgets all that others have
// changed or claimed. It reports false if the runtime does not tell the claims now.
func (o *ownImages) review(ctx context.Context, c client, images []stored) bool {
	var left []ownImage
	for _, was := range o.state.Images {
		at := slices.IndexFunc(images, func(s stored) bool { return s.id == was.ID && s.birth == was.Birth })
		if at >= 0 && o.pullsExplain(was, images[at]) {
			left = append(left, images[at].asOwn())
		}
	}
	o.state.Images = left
	return o.readClaims(ctx, c) == nil
}

// pullsExplain reports whether meshd's running pulls account for the names that an image has
// gained, and for the tags that it has lost.
func (o *ownImages) pullsExplain(was ownImage, now stored) bool {
	explained := func(names, except []string, by func(*ownPull, string) bool) bool {
		return !slices.ContainsFunc(names, func(name string) bool {
			return !slices.Contains(except, name) && !slices.ContainsFunc(o.pulls, func(p *ownPull) bool { return by(p, name) })
		})
	}
	return explained(now.tags, was.Tags, (*ownPull).movesTag) && explained(was.Tags, now.tags, (*ownPull).movesTag) &&
		explained(now.digests, was.Digests, (*ownPull).addsDigest)
}

// readClaims forgets the images that have been claimed since its last call, or all if the runtime
// no longer knows.
func (o *ownImages) readClaims(ctx context.Context, c client) error {
	got, err := c.claims(ctx, o.state.Cursor)
	if err != nil {
		return err
	}
	o.state.Cursor = got.cursor
	for _, name := range got.names {
		if !slices.ContainsFunc(o.pulls, func(p *ownPull) bool { return p.staged == name }) {
			o.forget(name)
		}
	}
	if got.gap {
		if n := len(o.state.Images); n > 0 {
			log.Infow("events of the runtime were missed: replaced versions of its images will stay", "count", n)
		}
		o.state.Images = nil
		for _, p := range o.pulls {
			p.claimed = true
		}
	}
	return nil
}

// forget leaves the image with an ID or a REPOSITORY@DIGEST to the runtime.
func (o *ownImages) forget(name string) {
	o.state.Images = slices.DeleteFunc(o.state.Images, func(i ownImage) bool { return i.isCalled(name) })
	for _, p := range o.pulls {
		p.claimed = p.claimed || strings.HasSuffix(name, "@"+p.image.Digest.String())
	}
}

// claim waits for the turn, then calls forget.
func (o *ownImages) claim(ctx context.Context, name string) error {
	return o.change(ctx, func(context.Context) error {
		o.forget(name)
		return nil
	})
}

// follow reads the latest claims, if the runtime has a log of them and they matter.
func (o *ownImages) follow(ctx context.Context, socket string) {
	_ = o.change(ctx, func(ctx context.Context) error {
		if o.state.Cursor == 0 || len(o.state.Images)+len(o.pulls) == 0 {
			return nil
		}
		return with(ctx, socket, func(c client) error { return o.readClaims(ctx, c) })
	})
}

// close saves the cursor, which changes too often to be saved each time.
func (o *ownImages) close(ctx context.Context) {
	_ = o.change(ctx, func(context.Context) error {
		if len(o.state.Images) > 0 {
			o.save()
		}
		return nil
	})
}
