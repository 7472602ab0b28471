package preheat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

var twoZones = []nodeSpec{{"east", true}, {"east", false}, {"west", true}, {"west", false}}

func TestScopes(t *testing.T) {
	for _, row := range []struct {
		scope Scope
		have  []int // nodes that have the image afterwards
	}{
		{"", []int{0, 2}},
		{ScopeSeed, []int{0}},
		{ScopeSeeds, []int{0, 2}},
		{"zone=west", []int{2, 3}},
		{ScopeAll, []int{0, 1, 2, 3}},
	} {
		t.Run(string(row.scope), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOrigin(t)
				doc := r.pushImage("app", "1", "one", "two")
				ns := startNodes(t, r, twoZones...)
				j := ns[0].await(t, ns[0].create(t, Request{Image: image(t, "app:1"), Scope: row.scope}).ID)
				if j.State != Succeeded || j.Digest != doc.Digest || len(j.Layers) != 3 || len(j.Nodes) != len(row.have) || j.Bytes != j.Total || j.Total == 0 {
					t.Fatalf("%+v", j)
				}
				for i, n := range ns {
					if want := slices.Contains(row.have, i); n.blobs.has("two") != want || slices.Contains(n.blobs.kept, doc.Digest) != want {
						t.Errorf("node %d: holds %v, want %v; manifests %v", i, n.blobs.has("two"), want, n.blobs.kept)
					}
				}
			})
		})
	}
}

func TestProgressByZoneAndNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", strings.Repeat("x", 1000))
		ns := startNodes(t, r, twoZones...)
		id := ns[1].create(t, Request{Image: image(t, "app:1"), Scope: ScopeAll}).ID
		time.Sleep(800 * time.Millisecond) // half of each blob has been fetched
		j, err := ns[1].Get(t.Context(), id)
		if err != nil || j.State != Running || len(j.Zones) != 2 || len(j.Nodes) != 4 {
			t.Fatalf("%+v, %v", j, err)
		}
		for _, z := range j.Zones {
			if z.Nodes != 2 || z.Done != 0 || z.Layers[0] != 2*500 {
				t.Errorf("zone %+v, want two halves of 1000 bytes", z)
			}
		}
		j = ns[1].await(t, id)
		for _, z := range j.Zones {
			if z.Done != 2 || z.Failed != 0 || z.Layers[0] != 2*1000 {
				t.Errorf("zone at the end %+v", z)
			}
		}
		if took := j.Updated.Sub(j.Created); took > 2*time.Second {
			t.Errorf("took %v", took)
		}
		// Blobs that a node has are not fetched again.
		j = ns[2].await(t, ns[2].create(t, Request{Image: image(t, "app:1"), Scope: ScopeAll}).ID)
		if took := j.Updated.Sub(j.Created); j.State != Succeeded || took > 500*time.Millisecond {
			t.Errorf("again: %s in %v", j.State, took)
		}
	})
}

func TestFailuresHaveReasons(t *testing.T) {
	for _, row := range []struct {
		name, image, reason string
		set                 func(r *testOrigin, ns []*testNode) Request
	}{
		{"unknown image", "app:2", "no such image", nil},
		{"unknown digest", "app@sha256:" + strings.Repeat("0", 64), "no such image", nil},
		{"missing platform", "index:1", "linux/s390x is not in the index, which has linux/amd64, linux/arm64", func(*testOrigin, []*testNode) Request {
			return Request{Platforms: []string{"linux/amd64", "linux/s390x"}}
		}},
		{"no credentials", "app:1", "refused by the registry", func(r *testOrigin, _ []*testNode) Request {
			r.makePrivate("app", "Bearer good")
			return Request{}
		}},
		{"expired token", "app:1", "refused by the registry", func(r *testOrigin, _ []*testNode) Request {
			r.makePrivate("app", "Bearer good")
			return Request{Authorization: "Bearer expired"}
		}},
		{"no node in the zone", "app:1", `no node of zone "north"`, func(*testOrigin, []*testNode) Request {
			return Request{Scope: "zone=north"}
		}},
		{"no room", "app:1", "no room on the disk", func(_ *testOrigin, ns []*testNode) Request {
			ns[0].blobs.fail = func(Want, int) error { return ErrNoRoom }
			return Request{}
		}},
		{"unreachable node", "app:1", "cannot be reached", func(_ *testOrigin, ns []*testNode) Request {
			ns[2].host.Close()
			return Request{}
		}},
		{"registry not configured on a node", "app:1", "registry not allowed on that node", func(r *testOrigin, ns []*testNode) Request {
			ns[2].origin = unlisted{r}
			return Request{}
		}},
		{"too slow", "app:1", "longer than its time-out", func(_ *testOrigin, ns []*testNode) Request {
			ns[0].blobs.hold = make(chan struct{})
			return Request{Timeout: time.Minute}
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOrigin(t)
				r.pushImage("app", "1", "one")
				r.pushIndex("index", "1", "linux/amd64", "linux/arm64")
				ns := startNodes(t, r, twoZones...)
				q := Request{}
				if row.set != nil {
					q = row.set(r, ns)
				}
				q.Image = image(t, row.image)
				j := ns[0].await(t, ns[0].create(t, q).ID)
				if j.State != Failed || !strings.Contains(j.Reason, row.reason) {
					t.Errorf("%s: %q, want %q", j.State, j.Reason, row.reason)
				}
				for _, n := range j.Nodes {
					if !n.State.Ended() || n.State == Failed && n.Reason == "" {
						t.Errorf("node %+v", n)
					}
				}
			})
		})
	}
}

// unlisted is an Origin without configured registries.
type unlisted struct{ *testOrigin }

func (unlisted) Listed(oci.Ref) bool { return false }

func TestRefusedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startNodes(t, newOrigin(t), nodeSpec{"east", false})[0]
		for _, row := range []struct {
			name string
			r    Request
			want error
		}{
			{"unlisted registry", Request{Image: image(t, "other.example/app:1")}, ErrUnlisted},
			{"scope", Request{Image: image(t, "app:1"), Scope: "everybody"}, ErrInvalid},
			{"zone without a name", Request{Image: image(t, "app:1"), Scope: "zone="}, ErrInvalid},
			{"platform", Request{Image: image(t, "app:1"), Platforms: []string{"amd64"}}, ErrInvalid},
			{"all and more", Request{Image: image(t, "app:1"), Platforms: []string{"all", "linux/amd64"}}, ErrInvalid},
			{"time-out", Request{Image: image(t, "app:1"), Timeout: 25 * time.Hour}, ErrInvalid},
			{"header", Request{Image: image(t, "app:1"), Authorization: strings.Repeat("x", maxAuthorization+1)}, ErrInvalid},
		} {
			if _, err := n.Create(row.r); !errors.Is(err, row.want) {
				t.Errorf("%s: %v, want %v", row.name, err, row.want)
			}
		}
		if len(n.List()) != 0 {
			t.Errorf("unexpected jobs: %v", n.List())
		}
	})
}

// Only manifests and blobs for the requested platforms are read.
func TestIndexByPlatform(t *testing.T) {
	for _, row := range []struct {
		platforms []string
		want      []string
	}{
		{nil, []string{HostPlatform()}},
		{[]string{"linux/arm64"}, []string{"linux/arm64"}},
		{[]string{"linux/arm64/v8"}, []string{"linux/arm64"}},
		{[]string{"linux/amd64", "linux/arm/v7"}, []string{"linux/amd64", "linux/arm/v7"}},
		{[]string{"all"}, []string{"linux/amd64", "linux/arm64", "linux/arm/v7", "unknown/unknown"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newOrigin(t)
			r.pushIndex("index", "1", "linux/amd64", "linux/arm64", "linux/arm/v7", "unknown/unknown")
			n := startNodes(t, r, nodeSpec{"east", true})[0]
			j := n.await(t, n.create(t, Request{Image: image(t, "index:1"), Platforms: row.platforms}).ID)
			if sent := r.Sent(origintest.Manifests); j.State != Succeeded || sent.Gets+sent.Heads != 1+len(row.want) {
				t.Errorf("%v: %s %s, manifests: %+v", row.platforms, j.State, j.Reason, sent)
			}
			for _, p := range []string{"linux/amd64", "linux/arm64", "linux/arm/v7", "unknown/unknown"} {
				if want := slices.Contains(row.want, p); n.blobs.has("layer of "+p) != want {
					t.Errorf("%v: holds %s: %v, want %v", row.platforms, p, !want, want)
				}
			}
		})
	}
}

// Only the owner of the job uses the credentials of the request. All nodes treat the image as
// private.
func TestPrivateImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		r.makePrivate("app", "Bearer good")
		ns := startNodes(t, r, twoZones...)
		j := ns[1].await(t, ns[1].create(t, Request{Image: image(t, "app:1"), Authorization: "Bearer good"}).ID)
		if j.State != Succeeded || !j.Private || len(j.Nodes) != 3 {
			t.Fatalf("%+v", j)
		}
		for i, n := range ns[:3] {
			for _, w := range n.blobs.wants {
				if want := map[bool]string{true: "Bearer good"}[i == 1]; !w.Private || w.Authorization != want {
					t.Errorf("node %d wants %+v", i, w)
				}
			}
			if len(n.blobs.kept) > 0 {
				t.Errorf("node %d keeps the private manifests %v", i, n.blobs.kept)
			}
		}
		checkNoSecret(t, "good", ns[0].dir, ns[1].dir, ns[2].dir)
	})
}

// checkNoSecret checks that the files in some directories do not contain a secret.
func checkNoSecret(t *testing.T, secret string, dirs ...string) {
	t.Helper()
	files := 0
	for _, dir := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			files++
			data, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if err != nil || strings.Contains(string(data), secret) {
				t.Errorf("%s: %v, contains the secret: %v", e.Name(), err, err == nil)
			}
		}
	}
	if files == 0 {
		t.Error("there are no files to check")
	}
}

// Nodes read a private image with the credentials of their operator, and a public one without any.
func TestOperatorCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		r.pushImage("open", "1", "two")
		r.makePrivate("app", "Basic own")
		r.own = "Basic own"
		ns := startNodes(t, r, twoZones...)
		for _, name := range []string{"app:1", "open:1"} {
			if j := ns[0].await(t, ns[0].create(t, Request{Image: image(t, name)}).ID); j.State != Succeeded {
				t.Fatalf("%+v", j)
			}
		}
		for _, w := range append(ns[0].blobs.wants, ns[2].blobs.wants...) {
			if want := map[bool]string{true: "Basic own"}[w.Ref.Repository == "app"]; w.Authorization != want || w.Private != (want != "") {
				t.Errorf("%+v", w)
			}
		}
	})
}

// A node whose own credentials are refused gets the image from the owner, as one without any does.
func TestRefusedCredentialsOfAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		r.makePrivate("app", "Bearer good")
		r.own = "Basic wrong"
		ns := startNodes(t, r, twoZones...)
		for _, n := range ns {
			n.blobs.fail = func(w Want, _ int) error { return map[string]error{r.own: ErrDenied}[w.Authorization] }
		}
		if j := ns[1].await(t, ns[1].create(t, Request{Image: image(t, "app:1"), Authorization: "Bearer good"}).ID); j.State != Succeeded {
			t.Errorf("%+v", j)
		}
	})
}

// A token of the request may expire before the job reads the manifest, or between two blobs. Then
// the operator's credentials take its place, or none if the image is public.
func TestExpiredToken(t *testing.T) {
	for _, row := range []struct {
		name          string
		accepted      string // for manifests
		blobs         string // for blobs; "": all headers
		own           string
		want          State
		authorization string // that blobs were last fetched with
	}{
		{"before the manifest", "Basic own", "", "Basic own", Succeeded, "Basic own"},
		{"between the blobs", "Bearer token", "Basic own", "Basic own", Succeeded, "Basic own"},
		{"operator without credentials", "Bearer token", "Basic own", "", Failed, "Bearer token"},
		{"operator's are wrong too", "Basic other", "", "Basic own", Failed, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOrigin(t)
				r.pushImage("app", "1", "one")
				r.makePrivate("app", row.accepted)
				r.own = row.own
				n := startNodes(t, r, nodeSpec{"east", true})[0]
				n.blobs.fail = func(w Want, _ int) error {
					if row.blobs != "" && w.Authorization != row.blobs {
						return ErrDenied
					}
					return nil
				}
				j := n.await(t, n.create(t, Request{Image: image(t, "app:1"), Authorization: "Bearer token"}).ID)
				if j.State != row.want {
					t.Errorf("%s %s, want %s", j.State, j.Reason, row.want)
				}
				last := ""
				if n := n.blobs; len(n.wants) > 0 {
					last = n.wants[len(n.wants)-1].Authorization
				}
				if last != row.authorization {
					t.Errorf("the last blob was fetched with %q, want %q", last, row.authorization)
				}
			})
		})
	}
}

// Temporary failures are retried, permanent ones are not.
func TestRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		ns := startNodes(t, r, nodeSpec{"east", true})
		ns[0].blobs.fail = func(w Want, attempt int) error {
			if attempt < 3 {
				return errors.New("the link is down")
			}
			return nil
		}
		j := ns[0].await(t, ns[0].create(t, Request{Image: image(t, "app:1")}).ID)
		if j.State != Succeeded || ns[0].blobs.count() != 2*3 {
			t.Errorf("%s %s after %d fetches", j.State, j.Reason, ns[0].blobs.count())
		}
		r.pushImage("app", "2", "two")
		ns[0].blobs.fail = func(Want, int) error { return fmt.Errorf("read: %w", ErrDenied) }
		before := ns[0].blobs.count()
		j = ns[0].await(t, ns[0].create(t, Request{Image: image(t, "app:2")}).ID)
		if j.State != Failed || ns[0].blobs.count() != before+2 {
			t.Errorf("%s after %d fetches more", j.State, ns[0].blobs.count()-before)
		}
	})
}

// A node that restarts during another node's job continues with its part.
func TestNodeRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		ns := startNodes(t, r, twoZones...)
		ns[2].blobs.hold = make(chan struct{})
		id := ns[0].create(t, Request{Image: image(t, "app:1")}).ID
		time.Sleep(3 * time.Second)
		ns[2].stop()
		time.Sleep(2 * time.Second)
		ns[2].blobs.hold = nil
		ns[2].start(t)
		if j := ns[0].await(t, id); j.State != Succeeded {
			t.Errorf("%s %s", j.State, j.Reason)
		}
	})
}

func TestCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		ns := startNodes(t, r, twoZones...)
		for _, n := range ns {
			n.blobs.hold = make(chan struct{})
		}
		id := ns[0].create(t, Request{Image: image(t, "app:1"), Scope: ScopeAll}).ID
		time.Sleep(time.Second)
		if _, err := ns[3].Cancel(t.Context(), id); err != nil { // through another node
			t.Fatal(err)
		}
		j := ns[0].await(t, id)
		time.Sleep(10 * time.Millisecond) // streams have a latency
		if j.State != Cancelled {
			t.Errorf("%s %s", j.State, j.Reason)
		}
		for i, n := range ns {
			if n.blobs.active() != 0 {
				t.Errorf("node %d continues", i)
			}
			if s := j.Nodes[i].State; s != Cancelled {
				t.Errorf("node %d: %s", i, s)
			}
		}
		if again, err := ns[0].Cancel(t.Context(), id); err != nil || again.State != Cancelled || again.Updated != j.Updated {
			t.Errorf("again: %+v, %v", again, err)
		}
	})
}

// After a restart, the owner still has its jobs and continues the unfinished one.
func TestOwnerRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		r.pushImage("app", "2", "two")
		ns := startNodes(t, r, twoZones...)
		done := ns[0].await(t, ns[0].create(t, Request{Image: image(t, "app:1")}).ID)
		ns[0].blobs.hold = make(chan struct{})
		id := ns[0].create(t, Request{Image: image(t, "app:2")}).ID
		time.Sleep(time.Second)
		ns[0].stop()
		if _, err := ns[1].Get(t.Context(), id); !errors.Is(err, ErrAway) {
			t.Errorf("while its owner is away: %v", err)
		}
		ns[0].blobs.hold = nil
		ns[0].start(t)
		if j := ns[1].await(t, id); j.State != Succeeded || j.Bytes != j.Total {
			t.Errorf("%+v", j)
		}
		j, err := ns[0].Get(t.Context(), done.ID)
		if err != nil || j.State != Succeeded || j.Digest != done.Digest || j.Total != done.Total || len(j.Nodes) != 2 || !j.Created.Equal(done.Created) {
			t.Errorf("%+v, %v\nbefore %+v", j, err, done)
		}
		if next := ns[0].create(t, Request{Image: image(t, "app:3")}).ID; next == id || next == done.ID {
			t.Errorf("ID %s is reused", next)
		}
	})
}

// Every node finds a job by its ID, and reports ErrNotFound for an ID without a job.
func TestIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		r.pushImage("app", "1", "one")
		ns := startNodes(t, r, twoZones...)
		id := ns[0].create(t, Request{Image: image(t, "app:1")}).ID
		for _, n := range ns {
			if j := n.await(t, id); j.ID != id || j.State != Succeeded || len(j.Nodes) != 2 {
				t.Errorf("%+v", j)
			}
			for _, id := range []ID{id + 1, 1, maxID, 0} {
				if _, err := n.Get(t.Context(), id); !errors.Is(err, ErrNotFound) {
					t.Errorf("%s: %v", id, err)
				}
			}
		}
		if id > 1<<53 {
			t.Errorf("ID %s is not exact in JSON", id)
		}
		for _, s := range []string{"", "0", "-1", "01", "1.0", "1e3", "x", "1048576", "4503599627370496", "99999999999999999999"} {
			if id, err := ParseID(s); !errors.Is(err, ErrNotFound) {
				t.Errorf("%q: %s, %v", s, id, err)
			}
		}
	})
}

// Equal requests get the same job. There are limits on the jobs that wait, the jobs that run, and
// the blobs that are fetched at once.
func TestLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newOrigin(t)
		var layers []string
		for i := range 8 {
			layers = append(layers, fmt.Sprint("layer ", i))
		}
		n := startNodes(t, r, nodeSpec{"east", true})[0]
		n.blobs.hold, n.blobs.step = make(chan struct{}), time.Millisecond
		accepted := map[ID]bool{}
		busy := 0
		for i := range maxQueued + maxRunning + 100 {
			tag := fmt.Sprint("t", i)
			r.pushImage("app", tag, layers...)
			j, err := n.Create(Request{Image: image(t, "app:"+tag)})
			if err == nil {
				accepted[j.ID] = true
			} else if errors.Is(err, ErrBusy) {
				busy++
			} else {
				t.Fatal(err)
			}
			if i%200 != 0 {
				continue
			}
			synctest.Wait()
			if again, err := n.Create(Request{Image: image(t, "app:t0")}); err != nil || accepted[again.ID] != true {
				t.Fatalf("again: %v, %v", again.ID, err)
			}
		}
		if len(accepted) != maxQueued+maxRunning || busy != 100 {
			t.Errorf("%d accepted, %d refused", len(accepted), busy)
		}
		running, cancelled := 0, 0
		for _, j := range n.List() {
			if j.State == Running {
				running++
			} else if cancelled < 3 {
				cancelled++
				if _, err := n.Cancel(t.Context(), j.ID); err != nil {
					t.Fatal(err)
				}
			}
		}
		for i := range cancelled + 1 { // cancelled jobs leave room
			_, err := n.Create(Request{Image: image(t, fmt.Sprint("app:after", i))})
			if full := i == cancelled; (err != nil) != full || full && !errors.Is(err, ErrBusy) {
				t.Errorf("after %d cancelled, job %d: %v", cancelled, i, err)
			}
		}
		if running != maxRunning {
			t.Errorf("%d run", running)
		}
		close(n.blobs.hold)
		for id := range accepted {
			if j, err := n.Get(t.Context(), id); err == nil && !j.State.Ended() {
				n.await(t, id)
			}
		}
		if n.blobs.peak > maxSmallFetches {
			t.Errorf("%d blobs at a time", n.blobs.peak)
		}
		entries, err := os.ReadDir(n.dir)
		if err != nil || len(entries) != maxKept || len(n.List()) != maxKept {
			t.Errorf("%d files, %d jobs, want %d; %v", len(entries), len(n.List()), maxKept, err)
		}
	})
}

func TestParseImage(t *testing.T) {
	sum := digest.FromString("x").String()
	for _, row := range []struct{ text, want string }{
		{"alpine", "docker.io/library/alpine:latest"},
		{"docker.io/alpine:3", "docker.io/library/alpine:3"},
		{"index.docker.io/a/b", "docker.io/a/b:latest"},
		{"Harbor.example:8443/a/b:c", "harbor.example:8443/a/b:c"},
		{"localhost:5000/x", "localhost:5000/x:latest"},
		{"r.example/x@" + sum, "r.example/x@" + sum},
		{"r.example/x:y@" + sum, "r.example/x:y@" + sum},
		{"", ""},
		{":tag", ""},
		{"r.example/x:", ""},
		{"r.example/x@", ""},
		{"r.example/x@sha256:12", ""},
		{"r.example/X", ""},
		{"https://r.example/x", ""},
		{"r.example/x?y", ""},
		{"r.example/x y", ""},
		{"../etc/passwd", ""},
		{strings.Repeat("a", maxImage+1), ""},
	} {
		i, err := ParseImage(row.text, "docker.io")
		if row.want == "" {
			if !errors.Is(err, ErrInvalid) {
				t.Errorf("%q: %v, %v", row.text, i, err)
			}
			continue
		}
		if err != nil || i.String() != row.want {
			t.Errorf("%q: %q, %v, want %q", row.text, i, err, row.want)
		}
	}
}

// A job does not fail because of odd entries in an index beside the wanted image. It names what it
// leaves out.
func TestIndexWithOddParts(t *testing.T) {
	entry := func(d Document, platform string) descriptor {
		out := descriptor{"mediaType": d.MediaType, "digest": d.Digest, "size": len(d.Data)}
		if platform != "" {
			p, err := v1.ParsePlatform(platform)
			if err != nil {
				t.Fatal(err)
			}
			out["platform"] = p
		}
		return out
	}
	gone := func(platform string) descriptor {
		return entry(Document{MediaType: string(types.OCIManifestSchema1), Digest: digest.FromString("gone")}, platform)
	}
	foreign := descriptor{
		"mediaType": types.DockerForeignLayer, "digest": digest.FromString("foreign"), "size": 7, "urls": []string{"https://x.example/layer"},
	}
	config := func(text string) descriptor {
		d := blobOf(text)
		d["data"] = []byte(text)
		return d
	}
	imageOf := func(r *testOrigin, config descriptor, layers ...descriptor) Document {
		return r.push("odd", "", types.OCIManifestSchema1, descriptor{"schemaVersion": 2, "config": config, "layers": layers})
	}
	index := func(r *testOrigin, tag string, entries ...descriptor) Document {
		return r.push("odd", tag, types.OCIImageIndex, descriptor{"schemaVersion": 2, "manifests": entries})
	}
	for _, row := range []struct {
		name      string
		push      func(*testOrigin) // pushes odd:1
		platforms []string
		fetched   []string // texts of blobs
		leftOut   []string
		err       string
	}{
		{"nested index for another platform", func(r *testOrigin) {
			inner := index(r, "", entry(imageOf(r, blobOf("s390x")), "linux/s390x"))
			index(r, "1", entry(imageOf(r, blobOf("amd64")), "linux/amd64"), entry(inner, ""))
		}, []string{"linux/amd64"}, []string{"amd64"}, nil, ""},
		{"platform in a nested index only", func(r *testOrigin) {
			inner := index(r, "", entry(imageOf(r, blobOf("s390x")), "linux/s390x"))
			index(r, "1", entry(imageOf(r, blobOf("amd64")), "linux/amd64"), entry(inner, ""))
		}, []string{"linux/s390x"}, []string{"s390x"}, nil, ""},
		{"platform nowhere", func(r *testOrigin) {
			inner := index(r, "", entry(imageOf(r, blobOf("s390x")), "linux/s390x"))
			index(r, "1", entry(imageOf(r, blobOf("amd64")), "linux/amd64"), entry(inner, ""))
		}, []string{"linux/arm64"}, nil, nil, "linux/arm64 is not in the index, which has linux/amd64, linux/s390x"},
		{"missing manifest without a platform", func(r *testOrigin) {
			index(r, "1", gone(""), entry(imageOf(r, blobOf("amd64")), "linux/amd64"))
		}, []string{"linux/amd64"}, []string{"amd64"}, []string{"gone"}, ""},
		{"missing manifest of another platform", func(r *testOrigin) {
			index(r, "1", gone("linux/arm64"), entry(imageOf(r, blobOf("amd64")), "linux/amd64"))
		}, []string{"linux/amd64"}, []string{"amd64"}, nil, ""},
		{"missing manifest of the wanted platform", func(r *testOrigin) {
			index(r, "1", gone("linux/arm64"), entry(imageOf(r, blobOf("amd64")), "linux/amd64"))
		}, []string{"linux/arm64"}, nil, nil, "no image for linux/arm64 that the registry has"},
		{"missing manifest, all platforms", func(r *testOrigin) {
			index(r, "1", gone("linux/arm64"), entry(imageOf(r, blobOf("amd64")), "linux/amd64"))
		}, []string{"all"}, []string{"amd64"}, []string{"gone"}, ""},
		{"no manifest there", func(r *testOrigin) { index(r, "1", gone("linux/arm64")) }, []string{"all"}, nil, nil, "lacks all images"},
		{"config inside the manifest only", func(r *testOrigin) {
			index(r, "1", entry(imageOf(r, config("{}"), blobOf("layer")), "linux/amd64"))
		}, []string{"linux/amd64"}, []string{"layer"}, []string{"{}"}, ""},
		{"config inside the manifest and in the registry", func(r *testOrigin) {
			r.PushBlob([]byte("{}"))
			index(r, "1", entry(imageOf(r, config("{}"), blobOf("layer")), "linux/amd64"))
		}, []string{"linux/amd64"}, []string{"{}", "layer"}, nil, ""},
		{"no platforms, beside an attestation", func(r *testOrigin) {
			index(r, "1", entry(imageOf(r, blobOf("image")), ""), entry(imageOf(r, blobOf("attestation")), "unknown/unknown"))
		}, []string{"linux/amd64"}, []string{"image"}, nil, ""},
		{"arm/v7 and older", func(r *testOrigin) {
			index(r, "1", entry(imageOf(r, blobOf("v5")), "linux/arm/v5"), entry(imageOf(r, blobOf("v7")), "linux/arm/v7"))
		}, []string{"linux/arm"}, []string{"v7"}, nil, ""},
		{"arm64 for arm64/v8", func(r *testOrigin) {
			index(r, "1", entry(imageOf(r, blobOf("arm64")), "linux/arm64"), entry(imageOf(r, blobOf("v7")), "linux/arm/v7"))
		}, []string{"linux/arm64/v8"}, []string{"arm64"}, nil, ""},
		{"cache of a build", func(r *testOrigin) { // as BuildKit writes it: an index of blobs
			cache := blobOf("cache config")
			cache["mediaType"] = "application/vnd.buildkit.cacheconfig.v0"
			index(r, "1", blobOf("layer 1"), blobOf("layer 2"), cache)
		}, []string{"linux/amd64"}, []string{"layer 1", "layer 2", "cache config"}, nil, ""},
		{"foreign layer", func(r *testOrigin) {
			index(r, "1", entry(imageOf(r, blobOf("config"), foreign, blobOf("layer")), "windows/amd64"))
		}, []string{"windows/amd64"}, []string{"config", "layer"}, []string{"foreign"}, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newOrigin(t)
				row.push(r)
				n := startNodes(t, r, nodeSpec{"east", true})[0]
				j := n.await(t, n.create(t, Request{Image: image(t, "odd:1"), Platforms: row.platforms}).ID)
				if (j.State == Succeeded) != (row.err == "") || !strings.Contains(j.Reason, row.err) {
					t.Errorf("%s: %s, want %q", j.State, j.Reason, row.err)
				}
				var fetched, leftOut []digest.Digest
				for _, l := range j.Layers {
					fetched = append(fetched, l.Digest)
				}
				for _, l := range j.LeftOut {
					leftOut = append(leftOut, l.Digest)
				}
				if !sameDigests(fetched, row.fetched) || !sameDigests(leftOut, row.leftOut) {
					t.Errorf("fetched %v, left out %v; want %v, %v", fetched, j.LeftOut, row.fetched, row.leftOut)
				}
			})
		})
	}
}

// sameDigests reports whether got has the digests of texts, in any order.
func sameDigests(got []digest.Digest, texts []string) bool {
	var want []digest.Digest
	for _, text := range texts {
		want = append(want, digest.FromString(text))
	}
	slices.Sort(got)
	slices.Sort(want)
	return slices.Equal(got, want)
}
