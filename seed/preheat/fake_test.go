package preheat

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/dht/hosttest"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
)

// testOrigin is an Origin with the registries r.example and hangs.example, which the real registry
// client reads.
type testOrigin struct {
	*origintest.Registry
	client *origin.Client
	own    string // the operator's Authorization header
}

func newOrigin(t *testing.T) *testOrigin {
	t.Helper()
	reg := origintest.New()
	client, err := origin.New(origin.Config{Transport: reg})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return &testOrigin{Registry: reg, client: client}
}

func (r *testOrigin) Listed(ref oci.Ref) bool {
	return ref.Registry == "r.example" || ref.Registry == "hangs.example"
}

func (r *testOrigin) Authorization(context.Context, oci.Ref) (string, error) { return r.own, nil }

func (r *testOrigin) Manifest(ctx context.Context, i Image, authorization string) (Document, error) {
	resp, err := r.client.Do(ctx, origin.Request{Ref: i.Ref, Path: "manifests/" + i.Reference(), Authorization: authorization})
	switch {
	case errors.Is(err, oci.ErrUnauthorized), errors.Is(err, oci.ErrDenied):
		return Document{}, fmt.Errorf("%w: %w", ErrDenied, err)
	case errors.Is(err, oci.ErrNotFound):
		return Document{}, fmt.Errorf("%w: %w", ErrUnknown, err)
	case err != nil:
		return Document{}, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	return Document{Digest: digest.FromBytes(data), MediaType: resp.Header.Get("Content-Type"), Data: data}, err
}

// Referrers reads the tag that lists them.
func (r *testOrigin) Referrers(ctx context.Context, i Image, authorization string, _ bool) (Referrers, error) {
	d, err := r.Manifest(ctx, Image{Ref: i.Ref, Tag: oci.ReferrersTag(i.Digest)}, authorization)
	if errors.Is(err, ErrUnknown) {
		err = nil
	}
	return Referrers{d.Data, d}, err
}

func (r *testOrigin) Digest(ctx context.Context, i Image, authorization string, _ bool) (digest.Digest, error) {
	d, err := r.Manifest(ctx, i, authorization)
	return d.Digest, err
}

func (r *testOrigin) Has(ctx context.Context, repo oci.Ref, d digest.Digest, authorization string) bool {
	return !errors.Is(r.head(ctx, repo, d, authorization), oci.ErrNotFound)
}

func (r *testOrigin) Public(ctx context.Context, i Image, _ string, _, d digest.Digest) bool {
	return !errors.Is(r.head(ctx, i.Ref, d, ""), oci.ErrUnauthorized)
}

func (r *testOrigin) head(ctx context.Context, repo oci.Ref, d digest.Digest, authorization string) error {
	ref := oci.Ref{Registry: repo.Registry, Repository: repo.Repository}
	_, err := r.client.HeadBlob(ctx, origin.BlobRequest{Ref: ref, Digest: d, Length: -1, Authorization: authorization})
	return err
}

// makePrivate lets only this Authorization header read a repository.
func (r *testOrigin) makePrivate(repo, authorization string) {
	r.RequireLogin("r.example/"+repo+"/", authorization)
}

// push stores a manifest with its digest and, unless it is empty, a tag.
func (r *testOrigin) push(repo, tag string, mediaType types.MediaType, value any) Document {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return Document{Digest: r.PushManifest("r.example/"+repo, tag, string(mediaType), data), MediaType: string(mediaType), Data: data}
}

type descriptor map[string]any

func blobOf(text string) descriptor {
	return descriptor{"mediaType": types.OCILayer, "digest": digest.FromString(text), "size": len(text)}
}

// pushImage stores an image with the given layers and a configuration of its own.
func (r *testOrigin) pushImage(repo, tag string, layers ...string) Document {
	m := descriptor{"schemaVersion": 2, "mediaType": types.OCIManifestSchema1, "config": blobOf("config of " + repo + tag)}
	var list []descriptor
	for _, l := range layers {
		list = append(list, blobOf(l))
	}
	m["layers"] = list
	return r.push(repo, tag, types.OCIManifestSchema1, m)
}

// pushIndex stores an index with an image for each platform.
func (r *testOrigin) pushIndex(repo, tag string, platforms ...string) Document {
	var list []descriptor
	for _, p := range platforms {
		platform, err := v1.ParsePlatform(p)
		if err != nil {
			panic(err)
		}
		d := r.pushImage(repo, "", "layer of "+p)
		list = append(list, descriptor{"mediaType": d.MediaType, "digest": d.Digest, "size": len(d.Data), "platform": platform})
	}
	return r.push(repo, tag, types.OCIImageIndex, descriptor{"schemaVersion": 2, "mediaType": types.OCIImageIndex, "manifests": list})
}

// fakeBlobs is a Blobs in memory. A fetch gets half of the blob after half a second, and the rest
// after another half.
type fakeBlobs struct {
	mu            sync.Mutex
	have          map[digest.Digest]bool
	kept          []digest.Digest // manifests
	wants         []Want          // of all fetches
	running, peak int             // fetches at once
	fail          func(w Want, attempt int) error
	hangs         func(Want) bool // not nil: says which fetches never end
	hold          chan struct{}   // not nil: fetches wait until it is closed
	config        string          // what Open returns
	step          time.Duration   // 0: half a second
}

func (d *fakeBlobs) Keep(_ oci.Ref, doc Document) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.kept = append(d.kept, doc.Digest)
	return nil
}

func (d *fakeBlobs) Fetch(ctx context.Context, w Want, progress func(int64)) error {
	if d.start(w) {
		progress(w.Size)
		return nil
	}
	defer func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.running--
	}()
	d.mu.Lock()
	attempt := 0
	for _, o := range d.wants {
		if o.Digest == w.Digest {
			attempt++
		}
	}
	fail, hold := d.fail, d.hold
	d.mu.Unlock()
	if fail != nil {
		if err := fail(w, attempt); err != nil {
			return err
		}
	}
	if d.hangs != nil && d.hangs(w) {
		<-ctx.Done()
		return ctx.Err()
	}
	if hold != nil {
		select {
		case <-hold:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	for _, n := range []int64{w.Size / 2, w.Size} {
		if !sleep.For(ctx, cmp.Or(d.step, time.Second/2)) {
			return ctx.Err()
		}
		progress(n)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.have[w.Digest] = true
	return nil
}

func (d *fakeBlobs) Has(w Want) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.have[w.Digest]
}

func (d *fakeBlobs) Open(w Want) (Blob, error) {
	if !d.Has(w) {
		return nil, errors.New("not on disk")
	}
	return memoryBlob{strings.NewReader(d.config)}, nil
}

type memoryBlob struct{ *strings.Reader }

func (memoryBlob) Close() error { return nil }

// start records a fetch and reports whether the blob is already there.
func (d *fakeBlobs) start(w Want) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wants = append(d.wants, w)
	if d.have[w.Digest] {
		return true
	}
	d.running++
	d.peak = max(d.peak, d.running)
	return false
}

func (d *fakeBlobs) has(text string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.have[digest.FromString(text)]
}

// active returns the number of running fetches.
func (d *fakeBlobs) active() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.running
}

func (d *fakeBlobs) count() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.wants)
}

// testNode is a node with a Manager.
type testNode struct {
	*Manager
	member    Member
	host      host.Host
	dir       string
	blobs     *fakeBlobs
	registry  *testOrigin
	others    func() []Member
	census    func(context.Context) ([]Member, []string)
	untrusted []peer.ID
	stop      func()
}

func (s *testNode) trusted(_ context.Context, members []Member) (ids []peer.ID) {
	for _, m := range members {
		if !slices.Contains(s.untrusted, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// start runs the node. After stop it may be called again.
func (s *testNode) start(t *testing.T) {
	t.Helper()
	m, err := New(Config{Dir: s.dir, Self: s.member, Members: s.others, Trusted: s.trusted, Census: s.census}, s.host, s.registry, s.blobs)
	if err != nil {
		t.Fatal(err)
	}
	s.Manager = m
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	s.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// nodeSpec describes one of the nodes that startNodes starts.
type nodeSpec struct {
	zone string
	seed bool
}

// startNodes starts nodes that know each other and use the registry r. Call it within a synctest
// bubble.
func startNodes(t *testing.T, r *testOrigin, specs ...nodeSpec) []*testNode {
	t.Helper()
	hosts, closeNetwork := hosttest.New(t, len(specs), 100, time.Millisecond)
	var all []Member
	for i, h := range hosts {
		all = append(all, Member{ID: h.ID(), Name: fmt.Sprint("n", i), Zone: specs[i].zone, Seed: specs[i].seed, Addrs: h.Addrs()})
	}
	var out []*testNode
	for i, h := range hosts {
		s := &testNode{host: h, member: all[i], dir: t.TempDir(), blobs: &fakeBlobs{have: map[digest.Digest]bool{}}, registry: r}
		s.others = func() []Member { return slices.Delete(slices.Clone(all), i, i+1) }
		s.start(t)
		out = append(out, s)
	}
	t.Cleanup(func() {
		for _, s := range out {
			s.stop()
			s.host.Close()
		}
		closeNetwork()
	})
	return out
}

// await waits until a job has ended and returns it. Call it within a synctest bubble.
func (s *testNode) await(t *testing.T, id ID) Job {
	t.Helper()
	for range 36000 {
		j, err := s.Get(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		if j.State.Ended() {
			return j
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatalf("job %s does not end", id)
	return Job{}
}

func (s *testNode) create(t *testing.T, r Request) Job {
	t.Helper()
	j, err := s.Create(r)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func image(t *testing.T, s string) Image {
	t.Helper()
	i, err := ParseImage(s, "r.example")
	if err != nil {
		t.Fatal(err)
	}
	return i
}

func (d *fakeBlobs) Hold(ctx context.Context, _ oci.Ref, _ []digest.Digest) (context.Context, func()) {
	return ctx, func() {}
}

func (d *fakeBlobs) Reserve(context.Context, []Want) error { return nil }

func (r *testOrigin) Artifact(ctx context.Context, i Image, authorization string) (Document, error) {
	return r.Manifest(ctx, i, authorization)
}
