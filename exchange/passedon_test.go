package exchange

import (
	"bytes"
	"testing"

	"github.com/meshd-project/meshd/e2e/testkit"
	"github.com/meshd-project/meshd/internal/fetch"
)

// A blob that was passed on serves this node and its peers without the origin, also if a fetch of it
// still hangs. It is public only if the origin has sent it without credentials.
func TestKeptBlobServesWithoutTheOrigin(t *testing.T) {
	for name, row := range map[string]struct{ fetchHangs, private bool }{
		"no fetch": {}, "a fetch hangs": {fetchHangs: true}, "private": {private: true},
	} {
		t.Run(name, func(t *testing.T) {
			data, d := content(3<<20+17, 61)
			o := newOrigin(data)
			o.gate, o.before = make(chan struct{}), 1<<20
			n, other := startNode(t, nodeConfig{origin: o}), startNode(t, nodeConfig{})
			w := want(d, int64(len(data)))
			w.Private = row.private
			if row.fetchHangs {
				h, err := n.Open(t.Context(), w)
				if err != nil {
					t.Fatal(err)
				}
				defer func() { // its reader has waited all the time
					var got bytes.Buffer
					if err := h.WriteRange(t.Context(), &got, 0, -1); err != nil || !bytes.Equal(got.Bytes(), data) {
						t.Errorf("the reader of the fetch has got %d bytes: %v", got.Len(), err)
					}
					_ = h.Close()
				}()
			}
			k := n.NewKeeper(w)
			_, _ = bytes.NewReader(data).WriteTo(k)
			k.Keep(!row.private)
			k.Close()
			testkit.Eventually(t, "the stored blob", func() bool {
				_, public := n.Stat(testRepository, d)
				return n.Has(w) && public != row.private
			})
			w.From = fetch.Peers
			n.mustPull(w, data)
			mesh(t, n, other)
			other.mustPull(w, data)
			if _, public := n.Stat(testRepository, d); public == row.private {
				t.Errorf("public: %v", public)
			}
			if n.NewKeeper(w) != nil {
				t.Error("a stored blob is copied again")
			}
		})
	}
}
