package node

import (
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/meshd-project/meshd/node/config"
)

// hasOwnDisk reports whether a whole file system is mounted for the node alone: at the data
// directory, or at its directory of blobs. A directory of the host that is mounted into a container
// does not count. root is the root of the file system.
func hasOwnDisk(root fs.FS, dataDir string) (own bool) {
	dataDir, _ = filepath.Abs(dataDir)
	if resolved, err := filepath.EvalSymlinks(dataDir); err == nil {
		dataDir = resolved
	}
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		// The fourth field is the directory that is mounted, and the fifth says where.
		if f := strings.Fields(line); len(f) > 4 && (f[4] == dataDir || f[4] == filepath.Join(dataDir, config.BlobDir)) {
			own = f[3] == "/"
		}
	}
	return own
}
