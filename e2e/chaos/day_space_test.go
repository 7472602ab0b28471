//go:build linux

package chaos

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/meshd-project/meshd/e2e/harness"
)

const (
	// maxModels is how many models the hub keeps in memory: at least those of the last episode.
	maxModels = 40
	// maxBlobs is how many blobs a node may keep that it was asked to remove. They are in use for
	// a while after an episode.
	maxBlobs = 500
)

// freeSpace removes what the episodes so far have left on the nodes' disks and in the hub's
// memory. With the default cache size, a long day would fill both.
func (d *day) freeSpace() {
	for len(d.models) > maxModels {
		d.hub.Remove(d.models[0])
		d.models = d.models[1:]
	}
	for _, n := range d.mesh.Nodes {
		var cache struct{ Blobs []struct{ Digest string } }
		if err := n.GetWithToken("/v1/cache", &cache); err != nil {
			d.t.Errorf("list the cache of %s: %v", n.Name, err)
		}
		left := 0
		for _, b := range cache.Blobs {
			if !removeBlob(n, b.Digest) {
				left++
			}
		}
		if left > maxBlobs {
			d.t.Errorf("%s does not remove %d blobs that nobody pulls any more", n.Name, left)
		}
	}
}

// removeBlob asks a node to remove a blob, and reports whether it is gone.
func removeBlob(n *harness.Node, digest string) bool {
	token, err := os.ReadFile(filepath.Join(n.Dir, "admin.token"))
	if err != nil {
		return false
	}
	req, err := http.NewRequest(http.MethodDelete, "http://"+n.Admin()+"/v1/cache/"+digest, nil)
	if err != nil {
		return false
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	resp, err := (&http.Client{Timeout: patience}).Do(req)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusNoContent || resp.StatusCode == http.StatusNotFound
}
