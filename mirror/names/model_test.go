package names

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/seed/origin"
)

// slowHub gets the last page of a list a second after the resolver has turned to what it knows.
// Making a manifest of the files takes longer than that.
type slowHub struct {
	Hub

	resolver *Resolver
	complete atomic.Bool
}

func (h *slowHub) Load(_ context.Context, c Caller, revision string) (string, error) {
	resp := HubResponse{At: h.resolver.Now(), Commit: strings.Repeat("a", 40), Audience: Everybody}
	h.resolver.HubAllowed(ModelQuery{Caller: c, Revision: revision}, resp)
	time.Sleep(hubPatience + time.Second)
	h.complete.Store(true)
	return resp.Commit, nil
}

func (h *slowHub) Complete(oci.Ref, string) bool { return h.complete.Load() }

func (h *slowHub) List(oci.Ref, string, bool) ([]byte, error) {
	defer time.Sleep(2 * time.Second)
	if h.complete.Load() {
		return []byte("all files"), nil
	}
	return []byte("some files"), nil
}

func TestSlowHubYieldsNoPartialList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registries, err := origin.New(origin.Config{})
		if err != nil {
			t.Fatal(err)
		}
		defer registries.Close()
		r := New(Config{GrantTTL: time.Minute, StaleTTL: time.Hour, MaxGrants: 10, MaxTags: 10}, registries)
		defer r.Close()
		r.UseHub(&slowHub{resolver: r})

		q := Query{Name: TagName(oci.ModelRef("datasets/org/set"), "main")}
		doc, err := r.modelManifest(t.Context(), q, "")
		if err != nil || string(doc.Data) != "all files" {
			t.Errorf("got %q and the error %v, want all files", doc.Data, err)
		}
	})
}
