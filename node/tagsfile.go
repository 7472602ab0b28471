package node

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/hub"
)

const maxTagsFile = 32 << 20 // bytes read of a tags file

// tagsFile keeps the tags of images and models from one run to the next.
type tagsFile struct {
	path  string
	clock *lateClock
}

// openTagsFile also returns the tags that the last run has saved.
func openTagsFile(cfg *Config) (*tagsFile, []mirror.Tag) {
	path := inDataDir(cfg, TagsFile)
	saved := readTags(path)
	clock := newLateClock(saved)
	return &tagsFile{path: path, clock: clock}, clock.restored(saved)
}

// keep keeps the file up to date until ctx is done.
func (f *tagsFile) keep(ctx context.Context, images *mirror.Mirror, models *hub.Hub) error {
	return saveLines(ctx, f.path, saveTagsInterval, &tagLines{current: func() []mirror.Tag {
		return f.clock.toSave(slices.Concat(images.Tags(), images.RangeGrants(), models.Tags()))
	}})
}

// tagLine is a line of a tags file. It replaces earlier lines about the same tag.
type tagLine struct {
	mirror.Tag
	Gone bool `json:"gone,omitempty"` // the node has forgotten the tag
}

// tagKey says which tag a line is about.
type tagKey struct {
	ref    oci.Ref
	name   string
	digest digest.Digest // only if there is no name
}

func keyOfTag(t mirror.Tag) tagKey {
	if t.Name != "" {
		return tagKey{ref: t.Ref, name: t.Name}
	}
	return tagKey{ref: t.Ref, digest: t.Digest}
}

// tagLines is the content of the tags file. It implements lines.
type tagLines struct {
	current func() []mirror.Tag
	saved   map[tagKey]mirror.Tag
}

func (l *tagLines) Text() []byte {
	l.saved = nil
	return l.Changes()
}

func (l *tagLines) Changes() []byte {
	tags, before := l.current(), l.saved
	l.saved = make(map[tagKey]mirror.Tag, len(tags))
	for _, t := range tags {
		l.saved[keyOfTag(t)] = t
	}
	text := tagsText(slices.DeleteFunc(tags, func(t mirror.Tag) bool { return before[keyOfTag(t)] == t }))
	for key, t := range before {
		if _, ok := l.saved[key]; !ok {
			text = tagLine{mirror.Tag{Ref: t.Ref, Name: t.Name, Digest: t.Digest}, true}.appendTo(text)
		}
	}
	return text
}

// tagsText returns the lines for some tags, the oldest first.
func tagsText(tags []mirror.Tag) (text []byte) {
	sortTags(tags)
	for _, t := range tags {
		text = tagLine{Tag: t}.appendTo(text)
	}
	return text
}

func (l tagLine) appendTo(text []byte) []byte {
	l.At, l.Granted = l.At.UTC(), l.Granted.UTC()
	line, _ := json.Marshal(l) // strings and times always marshal
	return append(append(text, line...), '\n')
}

// sortTags puts the oldest tags first, because the mirror forgets tags in the order in which it has
// got them.
func sortTags(tags []mirror.Tag) {
	slices.SortFunc(tags, func(a, b mirror.Tag) int {
		if c := a.At.Compare(b.At); c != 0 {
			return c
		}
		return cmp.Or(cmp.Compare(a.Registry, b.Registry), cmp.Compare(a.Repository, b.Repository), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Digest, b.Digest))
	})
}

// readTags reads a tags file. It logs errors and returns what it could read, because the node
// needs the tags only while a registry is unavailable.
func readTags(path string) []mirror.Tag {
	f, err := os.Open(path)
	if err != nil {
		if !errors.Is(err, os.ErrNotExist) {
			log.Warnw("cannot read the tags of the last run", "err", err)
		}
		return nil
	}
	defer f.Close()
	tags, err := parseTags(io.LimitReader(f, maxTagsFile))
	if err != nil {
		log.Warnw("cannot read all tags of the last run", "err", err)
	}
	return tags
}

// parseTags returns the tags in a tags file, the oldest first. It skips invalid lines.
func parseTags(r io.Reader) ([]mirror.Tag, error) {
	byKey := make(map[tagKey]mirror.Tag)
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		var l tagLine
		switch err := json.Unmarshal(lines.Bytes(), &l); {
		case err != nil:
		case l.Gone:
			delete(byKey, keyOfTag(l.Tag))
		default:
			byKey[keyOfTag(l.Tag)] = l.Tag
		}
	}
	tags := slices.Collect(maps.Values(byKey))
	sortTags(tags)
	return tags, lines.Err()
}
