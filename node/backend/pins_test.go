package backend

import (
	"errors"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
)

func TestPinIsPublicOnlyIfItsStoredBlobsAre(t *testing.T) {
	st, err := store.Open(store.Config{Dir: t.TempDir(), MinFree: -1})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	name := func(text string) digest.Digest { return Name(oci.Ref{Registry: "r.example"}, digest.FromString(text)) }
	public, private, missing := name("public"), name("private"), name("missing")
	if err := errors.Join(st.Put(public, "", []byte("public")), st.Put(private, "", []byte("private"))); err != nil {
		t.Fatal(err)
	}
	st.MarkPublic(public)
	for what, row := range map[string]struct {
		blobs   []digest.Digest
		private bool
	}{
		"a public image that is arriving":  {blobs: []digest.Digest{public, missing}},
		"a private image on a public base": {blobs: []digest.Digest{public, private}, private: true},
		"nothing is stored":                {blobs: []digest.Digest{missing}, private: true},
	} {
		if got := IsPrivatePin(st, store.Pin{Blobs: row.blobs}); got != row.private {
			t.Errorf("%s: private is %v", what, got)
		}
	}
}
