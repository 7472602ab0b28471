package node

import (
	"errors"
	"io"
	"os"
	"strings"

	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/tags"
)

const maxTagsFile = 64 << 20 // bytes read of a tags file

// savedTags is what the last run has left in the tags file.
type savedTags struct {
	file   *tags.File
	saved  names.Saved
	exists bool
}

// readTagsFile only logs errors, because the node needs the tags only while a registry is unavailable.
// current returns what the file is to contain from now on.
func readTagsFile(path string, key []byte, current func() names.Saved) *savedTags {
	var text io.Reader = strings.NewReader("")
	f, err := os.Open(path)
	last := &savedTags{exists: err == nil}
	if err == nil {
		defer f.Close()
		text = io.LimitReader(f, maxTagsFile)
	} else if !errors.Is(err, os.ErrNotExist) {
		log.Warnw("cannot read the tags of the last run", "err", err)
	}
	last.file, last.saved, err = tags.ReadFile(text, key, current)
	if err != nil {
		log.Warnw("cannot read all tags of the last run", "err", err)
	}
	return last
}
