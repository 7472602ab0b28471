package node

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// noMemoryLimit is the value from which a limit counts as none. Version 1 of cgroups reports an
// even larger number if there is no limit.
const noMemoryLimit = 1 << 60

// memoryLimit returns the lowest memory limit of this process's cgroup and those above it, in bytes, or
// 0 if there is none. root is the root of the file system.
func memoryLimit(root fs.FS) (limit int64) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		dir, file := "sys/fs/cgroup", "memory.max"
		if slices.Contains(strings.Split(controllers, ","), "memory") {
			dir, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		} else if controllers != "" {
			continue
		}
		for name := range strings.SplitSeq(group, "/") { // the first name is "", which is where a container sees its own group
			dir = path.Join(dir, name)
			text, _ := fs.ReadFile(root, path.Join(dir, file))
			n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
			if err == nil && n > 0 && n < noMemoryLimit && (limit == 0 || n < limit) {
				limit = n
			}
		}
	}
	return limit
}
