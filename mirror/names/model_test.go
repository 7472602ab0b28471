package names

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

// slowHub gets the last page of a list a second after the resolver has turned to what it knows.
// Making a manifest of the files takes longer than that.
type slowHub struct {
	Hub

	resolver *Resolver
	main     string   // a commit
	complete sync.Map // has the commits of which all files are known
}

func (h *slowHub) Load(_ context.Context, c Caller, revision string) (string, error) {
	resp := HubResponse{At: h.resolver.Now(), Commit: h.main, Audience: Everybody}
	h.resolver.HubAllowed(ModelQuery{Caller: c, Revision: revision}, resp)
	time.Sleep(hubPatience + time.Second)
	h.complete.Store(resp.Commit, true)
	return resp.Commit, nil
}

func (h *slowHub) Complete(_ oci.Ref, commit string) bool {
	_, ok := h.complete.Load(commit)
	return ok
}

func (h *slowHub) Files(ref oci.Ref, commit string) ([]ModelFile, bool) {
	return []ModelFile{{Path: "empty", Empty: true}}, h.Complete(ref, commit)
}

func (h *slowHub) List(ref oci.Ref, commit string, _ bool) ([]byte, error) {
	defer time.Sleep(2 * time.Second)
	if h.Complete(ref, commit) {
		return []byte("all files of " + commit), nil
	}
	return []byte("some files"), nil
}

func TestSlowHubYieldsAllFilesOfTheNewestCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registries, err := origin.New(origin.Config{})
		if err != nil {
			t.Fatal(err)
		}
		defer registries.Close()
		r := New(Config{GrantTTL: time.Minute, StaleTTL: time.Hour, MaxGrants: 10, MaxTags: 10}, registries)
		defer r.Close()
		hub := &slowHub{resolver: r}
		r.UseHub(hub)

		q := Query{Name: TagName(oci.ModelRef("datasets/org/set"), "main")}
		for _, digit := range []string{"a", "b"} {
			hub.main = strings.Repeat(digit, 40)
			doc, err := r.modelManifest(t.Context(), q, "")
			if want := "all files of " + hub.main; err != nil || string(doc.Data) != want {
				t.Errorf("got %q and the error %v, want %q", doc.Data, err, want)
			}
		}
	})
}
