package backend

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
)

// A manifest in memory saves the read, but never outlives a change in the store.
func TestManifestInMemoryFollowsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Open(store.Config{Dir: t.TempDir(), MinFree: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		b := &Mesh{Store: st, Offer: func(exchange.Used) {}}
		ref, data := oci.Ref{Registry: "r.example", Repository: "app"}, []byte("{}")
		d := digest.FromBytes(data)
		get := func(want string) *byte {
			t.Helper()
			mediaType, got, _ := b.Get(ref, d, false)
			if mediaType != want {
				t.Fatalf("media type %q, want %q", mediaType, want)
			}
			if got == nil {
				return nil
			}
			return &got[0]
		}
		for _, mediaType := range []string{"application/first", "application/second"} {
			if err := b.Put(ref, d, mediaType, data, false); err != nil {
				t.Fatal(err)
			}
			first := get(mediaType)
			if get(mediaType) != first {
				t.Error("the manifest is read again at once")
			}
			time.Sleep(rereadAfter)
			if get(mediaType) == first {
				t.Error("the manifest is never read again")
			}
		}
		if err := st.Delete(Name(ref, d)); err != nil {
			t.Fatal(err)
		}
		get("")
	})
}
