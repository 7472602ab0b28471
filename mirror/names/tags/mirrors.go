package tags

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names"
)

// maxMirrors keeps a question below maxMessage.
const maxMirrors = 32

// mirrors returns a short hash for each mirror that names a tag for its Runtime.
func (t *Tags) mirrors(n names.Name) (hashes []string) {
	if t.cfg.Mirrors == nil || n.Model || n.Kind != names.Tag && n.Kind != names.Referrers {
		return nil
	}
	for _, m := range t.cfg.Mirrors(n.Registry, n.Runtime) {
		sum := sha256.Sum256([]byte(m.URL))
		hashes = append(hashes, hex.EncodeToString(sum[:8]))
	}
	return hashes
}

// runtimeLike returns the runtime whose answers a peer may get, given the peer's mirrors. That is
// the first runtime that has mirrors, and only mirrors that the peer has too. If there is none,
// the peer gets only what the registry says.
func (t *Tags) runtimeLike(n names.Name, theirs []string) hostmirrors.Runtime {
	for _, runtime := range hostmirrors.Runtimes() {
		own := t.mirrors(n.For(runtime))
		if len(own) > 0 && !slices.ContainsFunc(own, func(m string) bool { return !slices.Contains(theirs, m) }) {
			return runtime
		}
	}
	return hostmirrors.NoRuntime
}
