package preheat

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"
)

func TestOnlyTrustedSeedsGetAPrivateImage(t *testing.T) {
	for name, row := range map[string]struct {
		scope     Scope
		public    bool
		untrusted []int
		want      []State // of the owner, the near seed and the far seed; "" if the job does not name it
	}{
		"all seeds":              {scope: ScopeSeeds, untrusted: []int{1}, want: []State{Succeeded, Skipped, Succeeded}},
		"the nearest seed":       {scope: ScopeSeed, untrusted: []int{1}, want: []State{Succeeded, Skipped, Succeeded}},
		"a seed that is too far": {scope: ScopeSeed, untrusted: []int{2}, want: []State{Succeeded, Succeeded, ""}},
		"no trusted seed":        {scope: ScopeSeeds, untrusted: []int{1, 2}, want: []State{Succeeded, Skipped, Skipped}},
		"a public image":         {scope: ScopeSeeds, public: true, untrusted: []int{1, 2}, want: []State{"", Succeeded, Succeeded}},
		"all nodes":              {scope: ScopeAll, untrusted: []int{1, 2}, want: []State{Succeeded, Succeeded, Succeeded}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOrigin(t)
				r.pushImage("app", "1", "one")
				if !row.public {
					r.makePrivate("app", "Bearer good")
				}
				ns := startNodes(t, r, nodeSpec{"east", false}, nodeSpec{"east", true}, nodeSpec{"west", true})
				for _, i := range row.untrusted {
					ns[0].untrusted = append(ns[0].untrusted, ns[i].member.ID)
				}
				j := ns[0].await(t, ns[0].create(t, Request{Image: image(t, "app:1"), Scope: row.scope, Authorization: "Bearer good"}).ID)
				if j.State != Succeeded {
					t.Fatalf("%+v", j)
				}
				for i, n := range ns {
					var got Node
					if at := slices.IndexFunc(j.Nodes, func(v Node) bool { return v.Name == n.member.Name }); at >= 0 {
						got = j.Nodes[at]
					}
					if got.State != row.want[i] || strings.Contains(got.Reason, errUntrusted.Error()) != (got.State == Skipped) {
						t.Errorf("node %d: %+v, want %q", i, got, row.want[i])
					}
					if asked := n.blobs.count() > 0; asked != (row.want[i] == Succeeded) {
						t.Errorf("node %d was told of blobs: %v", i, asked)
					}
				}
			})
		})
	}
}

func TestOnlyTrustedNodesSeeTheDigestsOfAPrivateJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		manifest := r.pushImage("app", "1", "one")
		r.makePrivate("app", "Bearer good")
		ns := startNodes(t, r, nodeSpec{"east", false}, nodeSpec{"east", false}, nodeSpec{"east", false})
		owner, trusted, other := ns[0], ns[1], ns[2]
		owner.untrusted = []peer.ID{other.member.ID}
		owner.blobs.fail = func(w Want, _ int) error { return errors.Join(ErrUnknown, errors.New(w.Digest.String())) }
		own := owner.await(t, owner.create(t, Request{Image: image(t, "app@"+manifest.Digest.String()), Authorization: "Bearer good"}).ID)
		for n, want := range map[*testNode]bool{trusted: true, other: false} {
			j := n.await(t, own.ID)
			text, _ := json.Marshal(j)
			for _, d := range []digest.Digest{own.Digest, own.Layers[0].Digest, own.Layers[1].Digest} {
				if strings.Contains(string(text), d.Encoded()) != want {
					t.Errorf("%s should see %s: %v, and sees %s", n.member.Name, d, want, text)
				}
			}
			if j.State != Failed || !strings.Contains(j.Reason, ErrUnknown.Error()) {
				t.Errorf("%s does not learn why the job has failed: %s", n.member.Name, text)
			}
		}
	})
}
