package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// fakePeers is a mesh that has some manifests and reads others from the fake registry.
type fakePeers struct {
	client  *origin.Client
	alone   bool          // there are no other nodes
	private bool          // the manifests in held are private
	queued  time.Duration // how long each manifest would have to wait for its turn

	mu      sync.Mutex
	held    map[digest.Digest][]byte // manifests that some node has
	wants   []fetch.Request
	err     error              // if set, Manifest fails with it
	hang    bool               // Manifest waits until its context ends
	tags    map[string]toldTag // what a trusted node knows, by name
	witness *names.Resolver    // if set, it answers in place of tags
	used    []string           // tags that Tell was called with
}

func (p *fakePeers) AnyConnected(context.Context) bool { return !p.alone }

func (p *fakePeers) AwaitTurn(ctx context.Context, _ fetch.Request, maxWait time.Duration) (leave func()) {
	sleep.For(ctx, min(p.queued, maxWait))
	return func() {}
}

func (p *fakePeers) HasSeeds() bool { return !p.alone }

func (p *fakePeers) Manifest(ctx context.Context, w fetch.Request) ([]byte, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wants = append(p.wants, w)
	data, ok := p.held[w.Digest]
	switch {
	case p.err != nil:
		return nil, p.err
	case p.hang:
		<-ctx.Done()
		return nil, ctx.Err()
	case ok && (!p.private || w.IsPrivate()):
		return data, nil
	case !w.From.Has(fetch.Origin):
		return nil, oci.ErrNotFound
	}
	resp, err := p.client.Do(ctx, origin.Request{Ref: w.Ref, Method: http.MethodGet, Path: "manifests/" + w.Digest.String(), Authorization: w.Authorization})
	if err != nil {
		return nil, err
	}
	p.held[w.Digest], err = io.ReadAll(resp.Body)
	return p.held[w.Digest], err
}

// toldTag is what the registry has told a trusted node about a public tag.
type toldTag struct {
	Digest digest.Digest
	At     time.Time
}

func (*fakePeers) CheckPublic(context.Context, oci.Ref, digest.Digest) error { return nil }

func (p *fakePeers) Ask(_ context.Context, q names.Question) []names.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.witness != nil {
		return []names.Report{p.witness.Report(q.Name)}
	}
	t, ok := p.tags[q.String()]
	for _, tag := range p.tags { // a 200 for a tag is also one for its digest
		if q.Kind == names.Manifest && q.Digest == tag.Digest {
			t, ok = tag, true
		}
	}
	if !ok || q.Mode.AsksRegistry() && time.Since(t.At) > q.MaxAge {
		return nil
	}
	return []names.Report{{Resolution: names.NewResolution(names.Target{Digest: t.Digest}, t.At, true)}}
}

func (p *fakePeers) Tell(n names.Name) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.used = append(p.used, n.String())
}

// listsExample is the Config.Allowed of a host whose operator has listed h.example.
func listsExample(registry string) bool { return registry == "h.example" }

func listsNothing(string) bool { return false }

// withPeers returns a mirror with other nodes. Unless cfg says otherwise, h.example is listed.
func withPeers(t *testing.T, cfg Config) (*world, *fakePeers) {
	if cfg.Allowed == nil {
		cfg.Allowed = listsExample
	}
	w := newWorld(t, cfg)
	p := &fakePeers{client: w.client, held: map[digest.Digest][]byte{}, tags: map[string]toldTag{}}
	w.peers = p
	w.join(nil)
	return w, p
}

// sent returns how many requests of a method the registry got.
func (f *registries) sent(method string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := 0
	for _, r := range f.requests {
		if r.Method == method {
			n++
		}
	}
	return n
}

// TestManifestsComeFromTheMesh: the registry is asked by HEAD which manifest the client may read, and
// sends the manifest only if the mesh does not deliver it.
func TestManifestsComeFromTheMesh(t *testing.T) {
	for name, c := range map[string]struct {
		secret, auth string
		quirk        origintest.Hook
		alone        bool
		fails        error // of the mesh
		byDigest     bool
		heads, gets  int
		want         string // Authorization that the mesh gets
	}{
		"public":                          {heads: 1},
		"public, by digest":               {byDigest: true, heads: 1},
		"public, with credentials":        {auth: good, heads: 2},
		"private":                         {secret: good, auth: good, heads: 2, gets: 1, want: good},
		"private, by digest":              {secret: good, auth: good, byDigest: true, heads: 2, gets: 1, want: good},
		"the mesh fails":                  {fails: errors.New("no provider"), heads: 1, gets: 1},
		"no other nodes":                  {alone: true, gets: 1},
		"registry without HEAD":           {quirk: noHead, heads: 1, gets: 1},
		"registry that names no digest":   {quirk: noDigest, heads: 1, gets: 1},
		"registry that names no type":     {quirk: noType, heads: 1, gets: 1},
		"registry with another's content": {quirk: origintest.Corrupt, heads: 1},
	} {
		t.Run(name, func(t *testing.T) {
			w, p := withPeers(t, Config{})
			w.origin.Intercept(origintest.Manifests, c.quirk)
			p.alone, p.err = c.alone, c.fails
			repo := w.origin.repo("h.example", "team/app")
			repo.login(c.secret)
			img := w.addImage(repo, "latest", 1000)
			p.held[img.manifest] = img.data
			target := appPath + "manifests/latest"
			if c.byDigest {
				target = appPath + "manifests/" + img.manifest.String()
			}
			rec := w.do("GET", target, "Authorization", c.auth)
			if rec.Body.String() != string(img.data) || rec.Header().Get("Content-Type") != v1.MediaTypeImageManifest {
				t.Fatalf("%d %v %s", rec.Code, rec.Header(), rec.Body)
			}
			if heads, gets := w.origin.sent("HEAD"), w.origin.sent("GET"); heads != c.heads || gets != c.gets {
				t.Errorf("%d HEADs and %d GETs, want %d and %d", heads, gets, c.heads, c.gets)
			}
			if n := len(p.wants); n > 0 && p.wants[n-1].Authorization != c.want {
				t.Errorf("the mesh got %q, want %q", p.wants[n-1].Authorization, c.want)
			}
			if _, kept := w.docs.docs[img.manifest]; kept != (c.secret == "") {
				t.Errorf("manifest on disk: %t", kept)
			}
			wantStatus(t, w.do("GET", appPath+"blobs/"+img.layer.String(), "Authorization", c.auth), 200)
		})
	}
}

// TestManifestWhilePeersHang: if the mesh does not deliver a manifest soon, the registry does.
func TestManifestWhilePeersHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, peers := withPeers(t, Config{})
		defer w.Close()
		img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
		peers.hang = true
		start := time.Now()
		rec := w.do("GET", appPath+"manifests/latest")
		if rec.Code != 200 || rec.Body.String() != string(img.data) || time.Since(start) != 2*time.Second {
			t.Errorf("%d after %v", rec.Code, time.Since(start))
		}
	})
}

// The mesh's time for a manifest begins when the manifest has its turn.
func TestManifestsTimeInTheQueueDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, peers := withPeers(t, Config{})
		defer w.Close()
		w.addImage(w.origin.repo("h.example", "team/app"), "latest", 100)
		peers.hang = true
		peers.queued = time.Hour
		start := time.Now()
		rec := w.do("GET", appPath+"manifests/latest")
		if took := time.Since(start); rec.Code != 200 || took != 7*time.Second {
			t.Errorf("%d after %v, want 5 s in the queue and 2 s for the mesh", rec.Code, took)
		}
	})
}

// TestMeshOpensNoPrivateManifest: a manifest that the mesh has is given only to clients that the
// registry allows to read it.
func TestMeshOpensNoPrivateManifest(t *testing.T) {
	w, p := withPeers(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	repo.login(good)
	img := w.addImage(repo, "latest", 1000)
	p.held[img.manifest] = img.data
	for auth, status := range map[string]int{"": 401, bad: 403} {
		for _, reference := range []string{"latest", img.manifest.String()} {
			wantStatus(t, w.do("GET", appPath+"manifests/"+reference, "Authorization", auth), status)
		}
	}
	if len(p.wants) != 0 {
		t.Errorf("the mesh was asked: %+v", p.wants)
	}
}

// TestEarlierPermissionIsNotProlonged: a manifest that is served because of an earlier permission
// does not extend that permission.
func TestEarlierPermissionIsNotProlonged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := withPeers(t, Config{})
		defer w.Close()
		img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
		p.held[img.manifest] = img.data
		wantStatus(t, w.do("HEAD", appPath+"manifests/latest"), 200)
		time.Sleep(w.cfg.GrantTTL - time.Second)
		wantStatus(t, w.do("GET", appPath+"manifests/"+img.manifest.String()), 200)
		if n := w.origin.sent("HEAD"); n != 1 {
			t.Fatalf("%d questions, the first permission still counts", n)
		}
		time.Sleep(2 * time.Second)
		wantStatus(t, w.do("GET", appPath+"manifests/"+img.manifest.String()), 200)
		if n := w.origin.sent("HEAD"); n != 2 {
			t.Fatalf("%d questions, the permission has expired", n)
		}
	})
}

// TestPeersAnswerForASilentRegistry: if the registry does not answer in time, the client gets what other
// nodes know.
func TestPeersAnswerForASilentRegistry(t *testing.T) {
	for _, byDigest := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, p := withPeers(t, Config{})
			defer w.Close()
			img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
			p.held[img.manifest] = img.data
			p.tags["h.example/team/app:latest"] = toldTag{Digest: img.manifest, At: time.Now()}
			w.origin.silent = true
			target := appPath + "manifests/latest"
			if byDigest {
				target = appPath + "manifests/" + img.manifest.String()
			}
			for _, want := range []time.Duration{names.StalePatience, 0} {
				start := time.Now()
				wantStatus(t, w.do("GET", target), 200)
				if took := time.Since(start); took != want {
					t.Errorf("took %v, want %v", took, want)
				}
			}
		})
	}
}

// TestPublicImageWhileTheRegistryIsAway: a node that has never pulled a public image gets it from
// other nodes, if a trusted node has a record of it.
func TestPublicImageWhileTheRegistryIsAway(t *testing.T) {
	for name, c := range map[string]struct {
		cfg   Config
		tag   time.Duration // age of the trusted node's answer, 0 for none
		held  bool          // other nodes have the image as a public one
		down  error
		wants [2]int // status by tag and by digest
	}{
		"known":                     {tag: day, held: true, down: errNoRoute, wants: [2]int{200, 200}},
		"503":                       {tag: day, held: true, down: &fakeError{status: 503}, wants: [2]int{200, 200}},
		"only a copy":               {held: true, down: errNoRoute, wants: [2]int{502, 502}},
		"answer too old":            {tag: 8 * day, held: true, down: errNoRoute, wants: [2]int{502, 502}},
		"unlisted registry":         {cfg: Config{Allowed: listsNothing}, tag: day, held: true, down: errNoRoute, wants: [2]int{502, 502}},
		"unlisted, but it responds": {cfg: Config{Allowed: listsNothing}, tag: day, held: true, down: &fakeError{status: 503}, wants: [2]int{200, 200}},
		"private or nowhere":        {tag: day, down: errNoRoute, wants: [2]int{502, 502}},
		"refused":                   {tag: day, held: true, down: &fakeError{status: 401}, wants: [2]int{401, 401}},
		"deleted":                   {tag: day, held: true, down: &fakeError{status: 404}, wants: [2]int{404, 404}},
		"switched off":              {cfg: Config{StaleTTL: Config{}.withDefaults().GrantTTL}, tag: day, held: true, down: errNoRoute, wants: [2]int{502, 502}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for i, byDigest := range []bool{false, true} {
					w, p := withPeers(t, c.cfg)
					repo := w.origin.repo("h.example", "team/app")
					img := w.addImage(repo, "latest", 1000)
					if c.held {
						p.held[img.manifest] = img.data
					}
					named := time.Now().Add(-c.tag)
					if c.tag > 0 {
						p.tags["h.example/team/app:latest"] = toldTag{Digest: img.manifest, At: named}
					}
					w.origin.down = c.down
					target := appPath + "manifests/latest"
					if byDigest {
						target = appPath + "manifests/" + img.manifest.String()
					}
					for range 2 {
						rec := w.do("GET", target)
						wantStatus(t, rec, c.wants[i])
						if rec.Code == 200 && !byDigest && (rec.Header().Get("Age") != itoa(int(time.Since(named).Seconds())) || rec.Header().Get("Warning") == "") {
							t.Errorf("%v", rec.Header())
						}
						layer := w.do("GET", appPath+"blobs/"+img.layer.String())
						if (layer.Code == 200) != (rec.Code == 200) {
							t.Errorf("layer: %d", layer.Code)
						}
					}
					for _, want := range p.wants {
						if want.From.Has(fetch.Origin) || want.IsPrivate() {
							t.Errorf("asked for %+v, want peers only", want)
						}
					}
					w.Close()
				}
			})
		})
	}
}

// TestOlderAnswerOfAPeerDoesNotMoveATagBack: a login has got the new version. In an outage an anonymous
// client does not get the old one from other nodes, and the login keeps its own.
func TestOlderAnswerOfAPeerDoesNotMoveATagBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := withPeers(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		old := w.addImage(repo, "latest", 1000)
		p.held[old.manifest], p.tags["h.example/team/app:latest"] = old.data, toldTag{Digest: old.manifest, At: time.Now().Add(-day)}
		current := w.addImage(repo, "latest", 2000)
		repo.login(good)
		check := func(authorization string, want image) {
			t.Helper()
			rec := w.do("GET", appPath+"manifests/latest", "Authorization", authorization)
			if got := rec.Header().Get("Docker-Content-Digest"); got != want.manifest.String() {
				t.Errorf("client %q: status %d, manifest %s, want %s", authorization, rec.Code, got, want.manifest)
			}
		}
		check(good, current)
		time.Sleep(time.Hour)
		w.origin.down = errNoRoute
		check("", image{})
		check(good, current)
	})
}

// TestPlatformOfAnIndexWhileTheRegistryIsAway: the manifest of the client's platform comes from other
// nodes too, and a silent registry delays only the first request of a pull.
func TestPlatformOfAnIndexWhileTheRegistryIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := withPeers(t, Config{})
		defer w.Close()
		img := w.addImage(w.origin.repo("h.example", "team/app"), "", 1000)
		index, _ := json.Marshal(v1.Index{Manifests: []v1.Descriptor{{MediaType: v1.MediaTypeImageManifest, Digest: img.manifest, Size: int64(len(img.data))}}})
		d := digest.FromBytes(index)
		p.held[d], p.held[img.manifest] = index, img.data
		p.tags["h.example/team/app:latest"] = toldTag{Digest: d, At: time.Now().Add(-day)}
		p.tags["h.example/team/app@"+img.manifest.String()] = toldTag{Digest: img.manifest, At: time.Now().Add(-day)}
		w.origin.silent = true
		for i, path := range []string{"manifests/latest", "manifests/" + img.manifest.String(), "blobs/" + img.config.String(), "blobs/" + img.layer.String()} {
			start := time.Now()
			wantStatus(t, w.do("GET", appPath+path), 200)
			if d := time.Since(start); i > 0 && d != 0 {
				t.Errorf("%s took %v", path, d)
			}
		}
	})
}

// TestImageOfOtherNodesExpires: a node serves an image of other nodes only as long as one of its
// own.
func TestImageOfOtherNodesExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := withPeers(t, Config{})
		defer w.Close()
		repo := w.origin.repo("h.example", "team/app")
		img := w.addImage(repo, "latest", 1000)
		p.held[img.manifest] = img.data
		p.tags["h.example/team/app:latest"] = toldTag{Digest: img.manifest, At: time.Now()}
		w.origin.down = errNoRoute
		target := appPath + "manifests/" + img.manifest.String()
		wantStatus(t, w.do("GET", target), 200)
		time.Sleep(6 * day)
		wantStatus(t, w.do("GET", target), 200)
		time.Sleep(2 * day)
		wantStatus(t, w.do("GET", target), 502)
	})
}

// TestSharedTag: with TagShare, nodes use a trusted node's answer that is not older. So a moved tag
// is seen by each pull that begins after that time.
func TestSharedTag(t *testing.T) {
	const share = 10 * time.Second
	index, _ := json.Marshal(v1.Index{Manifests: []v1.Descriptor{}})
	for name, c := range map[string]struct {
		age    time.Duration
		auth   string
		accept string
		index  bool
		fails  error
		asked  int // questions to the registry
	}{
		"fresh answer":                {age: share},
		"old answer":                  {age: share + time.Second, asked: 1},
		"with credentials":            {auth: good, asked: 2},
		"the mesh has no manifest":    {fails: errors.New("no provider"), asked: 2},
		"index":                       {index: true, accept: oci.AcceptAll},
		"index, for manifests only":   {index: true, accept: v1.MediaTypeImageManifest, asked: 1},
		"manifest, for manifest only": {accept: v1.MediaTypeImageManifest},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, p := withPeers(t, Config{TagShare: share})
				defer w.Close()
				repo := w.origin.repo("h.example", "team/app")
				img := w.addImage(repo, "latest", 1000)
				d, data := img.manifest, img.data
				if c.index {
					d, data = repo.put("latest", v1.MediaTypeImageIndex, index), index
				}
				p.held[d], p.err = data, c.fails
				p.tags["h.example/team/app:latest"] = toldTag{Digest: d, At: time.Now().Add(-c.age)}
				rec := w.do("GET", appPath+"manifests/latest", "Authorization", c.auth, "Accept", c.accept)
				if rec.Body.String() != string(data) {
					t.Fatalf("%d %s", rec.Code, rec.Body)
				}
				if do, _ := w.origin.asked(); do != c.asked {
					t.Errorf("%d questions to the registry, want %d", do, c.asked)
				}
			})
		})
	}
}

// TestPublicTag: a node tells others what its registry told anonymous clients. If that is too old,
// the node asks the registry again, but only a registry that somebody on this host uses.
func TestPublicTag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := withPeers(t, Config{Allowed: listsNothing})
		defer w.Close()
		ref := oci.Ref{Registry: "h.example", Repository: "team/app"}
		repo := w.origin.repo(ref.Registry, ref.Repository)
		img := w.addImage(repo, "latest", 1000)
		private := w.origin.repo("h.example", "team/private")
		private.login(good)
		w.addImage(private, "latest", 2000)
		ask := func(what string, ref oci.Ref, maxAge time.Duration, questions int, want digest.Digest) {
			t.Helper()
			before, _ := w.origin.asked()
			tag, err := w.names.Answer(t.Context(), current(ref, "latest", maxAge))
			after, _ := w.origin.asked()
			if tag.Digest != want || after-before != questions {
				t.Errorf("%s: %s after %d questions: %v", what, tag.Digest, after-before, err)
			}
		}
		ask("unknown registry", ref, time.Hour, 0, "")
		w.restartWith(t, Config{DefaultRegistry: ref.Registry}, origin.Config{Transport: w.origin})
		ask("configured registry", ref, time.Hour, 1, img.manifest)
		ask("known answer", ref, time.Hour, 0, img.manifest)
		time.Sleep(time.Minute)
		moved := w.addImage(repo, "latest", 3000)
		ask("old answer is enough", ref, time.Hour, 0, img.manifest)
		ask("old answer is too old", ref, time.Second, 1, moved.manifest)
		wantStatus(t, w.do("GET", "/v2/h.example/team/private/manifests/latest", "Authorization", good), 200)
		time.Sleep(time.Minute) // the refusal is no longer cached
		ask("private", oci.Ref{Registry: "h.example", Repository: "team/private"}, time.Hour, 2, "")
		moved = w.addImage(repo, "latest", 4000)
		w.do("GET", appPath+"manifests/latest", "Accept", v1.MediaTypeImageManifest)
		ask("answer to a client with a narrow Accept", ref, time.Hour, 1, moved.manifest)
		ask("invalid repository", oci.Ref{Registry: "h.example", Repository: "../x"}, time.Hour, 0, "")
	})
}

// The mesh stores a manifest a moment before the request for it ends. A node that asks in between
// shares that request.
func TestNodesShareARequestWhileItsManifestArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := withPeers(t, Config{})
		defer w.Close()
		img := w.addImage(w.origin.repo(appRef.Registry, appRef.Repository), "latest", 1000)
		w.origin.until = time.Now().Add(time.Second)
		ask := func() {
			q := names.Question{Name: names.ManifestName(appRef, img.manifest), Mode: names.Current, MaxAge: time.Minute}
			if rep, err := w.names.Answer(t.Context(), q); err != nil || rep.Digest != img.manifest {
				t.Errorf("report %+v: %v", rep, err)
			}
		}
		var wg sync.WaitGroup
		wg.Go(ask)
		synctest.Wait()
		if err := w.docs.Put(appRef, img.manifest, v1.MediaTypeImageManifest, img.data, false); err != nil {
			t.Fatal(err)
		}
		wg.Go(ask)
		wg.Wait()
		if heads := w.origin.sent(http.MethodHead); heads != 1 {
			t.Errorf("the registry got %d HEADs, want 1", heads)
		}
	})
}

// While a request for another node hangs, a client of this node gets the manifest. Later questions
// do not wait for the request that hangs, neither while that response is fresh nor when it is old.
func TestQuestionDoesNotWaitForAnOvertakenRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _ := withPeers(t, Config{})
		defer w.Close()
		img := w.addImage(w.origin.repo(appRef.Registry, appRef.Repository), "latest", 1000)
		q := names.Question{Name: names.ManifestName(appRef, img.manifest), Mode: names.Current, MaxAge: time.Second}
		w.origin.until = time.Now().Add(time.Hour)
		go func() { _, _ = w.names.Answer(t.Context(), q) }()
		synctest.Wait()
		w.origin.until = time.Time{}
		// With the node's own Accept, the client would share the request that hangs.
		wantStatus(t, w.do("GET", appPath+"manifests/"+img.manifest.String(), "Accept", v1.MediaTypeImageManifest), 200)
		for _, pause := range []time.Duration{0, 2 * q.MaxAge} {
			time.Sleep(pause)
			asked := time.Now()
			rep, err := w.names.Answer(t.Context(), q)
			if took := time.Since(asked); err != nil || rep.Digest != img.manifest || took > 0 {
				t.Errorf("after %s: the report on %q took %s: %v", pause, rep.Digest, took, err)
			}
		}
	})
}

func current(ref oci.Ref, tag string, maxAge time.Duration) names.Question {
	return names.Question{Name: names.TagName(ref, tag), Mode: names.Current, MaxAge: maxAge}
}

// Trusted nodes are told of each response about a tag, but not what a private tag names.
func TestResponsesAboutTagsAreReported(t *testing.T) {
	w, p := withPeers(t, Config{})
	repo := w.origin.repo("h.example", "team/app")
	w.addImage(repo, "latest", 1000)
	wantStatus(t, w.do("HEAD", appPath+"manifests/latest"), 200)
	wantStatus(t, w.do("HEAD", appPath+"manifests/missing"), 404)
	repo.login(good)
	w.addImage(repo, "private", 2000)
	wantStatus(t, w.do("HEAD", appPath+"manifests/private", "Authorization", good), 200)
	if got := fmt.Sprint(p.used); got != "[h.example/team/app:latest h.example/team/app:missing h.example/team/app:private]" {
		t.Errorf("told of %s", got)
	}
	if rep := w.names.Report(names.TagName(appRef, "private")); rep.Digest != "" || rep.At.IsZero() {
		t.Errorf("report on the private tag: %+v", rep)
	}
}

// TestOutageMessages: if no other node may answer in the registry's place, the client learns why.
func TestOutageMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			down   error
			status int
			retry  string // Retry-After
			want   string
		}{
			{errNoRoute, 502, "", "the setting tag-peers"},
			{&fakeError{status: 502}, 502, "", "the setting tag-peers"}, // what the registry client reports without an answer
			{&fakeError{status: 503, header: http.Header{"Retry-After": {"120"}}}, 503, "120", "the setting tag-peers"},
			{&fakeError{status: 429}, 429, "1", "limits requests"},
		} {
			w, _ := withPeers(t, Config{})
			w.origin.down = c.down
			for _, reference := range []string{"latest", someSHA256} {
				rec := w.do("GET", appPath+"manifests/"+reference, "Authorization", noLogin)
				if rec.Code != c.status || rec.Header().Get("Retry-After") != c.retry || !strings.Contains(rec.Body.String(), c.want) {
					t.Errorf("%v, %s: %d %v %s", c.down, reference, rec.Code, rec.Header(), rec.Body)
				}
			}
		}
	})
}

func (*fakePeers) TellGrants(names.Name, names.Hash, bool) {}
