package mirror

import (
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestPreheatConfirmsPrivateBlobsForAnOutage(t *testing.T) {
	w := newWorld(t, Config{})
	c := caller{Ref: oci.Ref{Registry: "h.example", Repository: "team/app"}, Auth: basic("robot:secret")}
	repo := w.origin.repo(c.Ref.Registry, c.Ref.Repository)
	w.addImage(repo, "latest", 10)
	repo.login(c.Auth)
	doc, err := w.Names().Lookup(t.Context(), oci.Image{Ref: c.Ref, Tag: "latest"}, c.Auth)
	if err != nil {
		t.Fatal(err)
	}
	blob := oci.Parts(doc.Data)[0].Digest
	for _, confirmed := range []bool{false, true} {
		check := w.Names().NewOutageCheck(c)
		found, _ := check.Blob(t.Context(), blob)
		check.Close()
		if found.Private != confirmed || (len(check.Unconfirmed) == 0) != confirmed {
			t.Errorf("confirmed %t: copy %v, unconfirmed %v", confirmed, found, check.Unconfirmed)
		}
		w.Names().ConfirmFetched(t.Context(), c, blob)
	}
}
