package node

import (
	"testing"
	"testing/fstest"
)

func TestMemoryLimitIsTheLowestOfAllCgroups(t *testing.T) {
	type files = map[string]string
	for name, row := range map[string]struct {
		groups string
		files  files
		want   int64
	}{
		"no cgroups":          {},
		"version 2, pod":      {"0::/\n", files{"memory.max": "1000\n"}, 1000},
		"version 2, slice":    {"0::/a/b\n", files{"a/memory.max": "500\n", "a/b/memory.max": "900\n"}, 500},
		"version 2, no limit": {"0::/a\n", files{"a/memory.max": "max\n"}, 0},
		"version 1, pod":      {"5:cpu:/x\n4:memory:/pods/a\n", files{"memory/memory.limit_in_bytes": "700\n"}, 700},
		"version 1, no limit": {"4:memory:/a\n", files{"memory/a/memory.limit_in_bytes": "9223372036854771712\n"}, 0},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(row.groups)}}
		for file, text := range row.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := memoryLimit(root); got != row.want {
			t.Errorf("%s: %d, want %d", name, got, row.want)
		}
	}
}
