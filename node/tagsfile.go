package node

import (
	"errors"
	"io"
	"os"
	"strings"

	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/node/tags"
)

const maxTagsFile = 64 << 20 // bytes read of a tags file

// openTagsFile gives the mirror what the last run has saved. It only logs errors, because the node
// needs the tags only while a registry is unavailable.
func openTagsFile(path string, key []byte, m *mirror.Mirror) *tags.File {
	var text io.Reader = strings.NewReader("")
	if f, err := os.Open(path); err == nil {
		defer f.Close()
		text = io.LimitReader(f, maxTagsFile)
	} else if !errors.Is(err, os.ErrNotExist) {
		log.Warnw("cannot read the tags of the last run", "err", err)
	}
	file, saved, err := tags.ReadFile(text, key, m.Saved)
	if err != nil {
		log.Warnw("cannot read all tags of the last run", "err", err)
	}
	m.Restore(saved)
	return file
}
