package mirror

import (
	"fmt"
	"slices"
	"testing"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// TestKnown: Known lists a manifest that was pulled by digest, with its repository. Public entries
// survive a restart; private ones are in memory only, with their manifest.
func TestKnown(t *testing.T) {
	w := newWorld(t, Config{})
	img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
	secret := w.origin.repo("h.example", "team/private")
	secret.login(good)
	private := w.addImage(secret, "latest", 2000)
	wantStatus(t, w.do("GET", appPath+"manifests/"+img.manifest.String()), 200)
	wantStatus(t, w.do("GET", "/v2/h.example/team/private/manifests/"+private.manifest.String(), "Authorization", good), 200)
	wantStatus(t, w.do("GET", "/v2/h.example/team/private/manifests/latest", "Authorization", good), 200)
	names := func(known []Known) (out []string) {
		for _, k := range known {
			out = append(out, fmt.Sprintf("%s:%s %s private:%t %t", k.Ref, k.Name, k.Digest, k.Private, digest.FromBytes(k.Document) == k.Digest))
		}
		slices.Sort(out)
		return out
	}
	want := []string{
		fmt.Sprintf("h.example/team/app: %s private:false false", img.manifest),
		fmt.Sprintf("h.example/team/private: %s private:true true", private.manifest),
		fmt.Sprintf("h.example/team/private:latest %s private:true true", private.manifest),
	}
	if got := names(w.Known()); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
	next := newWorld(t, Config{})
	defer next.Close()
	next.Restore(w.Tags())
	if got := names(next.Known()); !slices.Equal(got, want[:1]) {
		t.Errorf("after a restart: %q", got)
	}
	if _, fresh := next.access.FreshGrant(caller{Ref: oci.Ref{Registry: "h.example", Repository: "team/app"}}, img.manifest); fresh || next.Stats().Grants != 1 {
		t.Errorf("%d grants restored, fresh: %t", next.Stats().Grants, fresh)
	}
	w.Close()
}

// TestName: Name does not change the repository of a manifest that was pulled before. If the
// registry refuses the manifest to anonymous clients, its repository is forgotten.
func TestName(t *testing.T) {
	w := newWorld(t, Config{MaxTags: 10})
	defer w.Close()
	repo := w.origin.repo("h.example", "team/app")
	img := w.addImage(repo, "latest", 1000)
	target := appPath + "manifests/" + img.manifest.String()
	wantStatus(t, w.do("GET", target), 200)
	w.Name(oci.Ref{Registry: "h.example", Repository: "other"}, img.manifest)
	if known := w.Known(); len(known) != 1 || known[0].Repository != "team/app" {
		t.Errorf("%+v", known)
	}
	repo.login(good)
	w.forgetAnswers()
	wantStatus(t, w.do("GET", target), 401)
	if known := w.Known(); len(known) != 0 {
		t.Errorf("after the refusal: %+v", known)
	}
	for i := range 100 {
		w.Name(oci.Ref{Registry: "h.example", Repository: "a"}, digest.FromString(fmt.Sprint(i)))
	}
	if n := len(w.Known()); n != 10 {
		t.Errorf("%d names", n)
	}
}
