package mirror

import (
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
)

func TestRightsAreCheckedAgainForANewToken(t *testing.T) {
	w := newWorld(t, Config{})
	me := caller{Ref: oci.Ref{Registry: "h.example", Repository: "team/app"}, Auth: basic("me:secret")}
	repo := w.origin.repo("h.example", "team/app")
	byDigest := appPath + "manifests/" + w.addImage(repo, "latest", 10).manifest.String()
	for _, step := range []struct {
		allowed string
		want    int
	}{{me.Auth, 200}, {basic("other:secret"), 401}, {me.Auth, 200}} {
		repo.login(step.allowed)
		w.names.NoteToken(me)
		wantStatus(t, w.do("GET", byDigest, "Authorization", me.Auth), step.want)
	}
}
