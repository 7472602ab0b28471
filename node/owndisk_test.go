package node

import (
	"testing"
	"testing/fstest"
)

func TestOnlyAWholeFileSystemIsAnOwnDisk(t *testing.T) {
	for name, row := range map[string]struct {
		mount string
		want  bool
	}{
		"the root disk":           {"", false},
		"a disk for the data":     {"/ /srv/a/meshd", true},
		"a disk for the blobs":    {"/ /srv/a/meshd/blobs", true},
		"a disk for all services": {"/ /srv/a", false},
		"a directory of the host": {"/var/lib/meshd /srv/a/meshd", false},
	} {
		mounts := "20 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
		if row.mount != "" {
			mounts += "21 20 8:2 " + row.mount + " rw - ext4 /dev/sda2 rw\n"
		}
		if got := hasOwnDisk(fstest.MapFS{"proc/self/mountinfo": {Data: []byte(mounts)}}, "/srv/a/meshd"); got != row.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
