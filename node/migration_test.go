package node

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/e2e/formats"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/hub/hubtest"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/config"
)

// oldSite is what a release has left on the disks of a host and its seed, with their sources.
type oldSite struct {
	format   int
	dir, key string
	registry *origintest.Registry
	hub      *hubtest.Hub
}

func forEachFormat(t *testing.T, test func(*testing.T, *oldSite)) {
	t.Parallel()
	for format := 1; format <= formats.Last; format++ {
		t.Run(fmt.Sprint("format ", format), func(t *testing.T) {
			t.Parallel()
			test(t, newOldSite(t, format))
		})
	}
}

func newOldSite(t *testing.T, format int) *oldSite {
	t.Helper()
	s := &oldSite{format: format, dir: t.TempDir(), key: newKey(t), registry: origintest.Start(t)}
	err := formats.Unpack(format, s.dir)
	if err == nil {
		s.hub, err = hubtest.New()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.hub.Close)
	s.hub.Distance = 0
	formats.PushImages(s.registry)
	formats.PushModels(s.hub)
	return s
}

// config returns the settings of the node whose data dir has a name.
func (s *oldSite) config(t *testing.T, name string) config.Config {
	const forever = 100 * 365 * 24 * time.Hour // the archives get older
	c := testConfig(t, s.key)
	c.DataDir = filepath.Join(s.dir, name)
	c.Mirror.Stale = forever
	c.Mirror.StalePrivate = forever
	c.Origin.Registries = []origin.Registry{
		{Host: formats.Registry, URL: s.registry.URL}, {Host: formats.OtherRegistry, URL: s.registry.URL}, {Host: oci.ModelHub, URL: s.hub.URL},
	}
	switch name {
	case "host":
		c.Store.ContainerdContent = filepath.Join(s.dir, "containerd")
	case "seed":
		c.Seed = true
		c.Store.SeedStorage = "file://" + filepath.Join(s.dir, "bucket")
	}
	return c
}

// join starts a node that trusts another one.
func (s *oldSite) join(t *testing.T, c config.Config, trusted *testNode) *testNode {
	c.P2P.Bootstrap = []string{trusted.peerAddr(t)}
	n := launch(t, c, nil)
	eventually(t, "the nodes to connect", func() bool { return n.mesh.topology.Connected() > 0 && trusted.mesh.topology.Connected() > 0 })
	return n
}

func (s *oldSite) beginOutage() {
	s.hub.SetStatus(http.StatusServiceUnavailable)
	s.registry.RequireLogin("private/", "") // or it would still refuse
	for _, kind := range []origintest.Kind{origintest.Manifests, origintest.Blobs, origintest.Others} {
		s.registry.Intercept(kind, origintest.Status(http.StatusServiceUnavailable))
	}
}

// oldContent describes an image or a model of an archive.
type oldContent struct {
	how            formats.Arrival
	private, model bool
}

// pullAll pulls all that the archive has through a node, except for what skip names. No source may
// send a blob or a file.
func (s *oldSite) pullAll(t *testing.T, n *testNode, skip func(oldContent) bool) {
	t.Helper()
	var pulls sync.WaitGroup // in an outage, each of them waits for its source first
	pull := func(name fmt.Stringer, get func(context.Context, string) error) {
		pulls.Go(func() {
			if err := get(t.Context(), n.mirrorURL("")); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
	for _, i := range formats.Images {
		if i.Since <= s.format && !skip(oldContent{i.Arrival, i.Private, false}) {
			pull(i, i.Pull)
		}
	}
	for _, m := range formats.Models {
		if m.Since <= s.format && !skip(oldContent{m.Arrival, m.Private, true}) {
			pull(m, m.Pull)
		}
	}
	pulls.Wait()
	if sent := s.registry.Sent(origintest.Blobs).Bytes; sent != 0 {
		t.Errorf("the registry has sent %d bytes", sent)
	}
	for _, m := range formats.Models {
		for path, content := range m.Files() {
			if s.hub.Sent(content) != 0 {
				t.Errorf("%s: the hub has sent %s", m, path)
			}
		}
	}
}

func TestOldDataIsServedWithoutAnotherRead(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s *oldSite) {
		n := launch(t, s.config(t, "host"), nil)
		for _, pin := range n.disk.store.Pins() {
			for _, name := range pin.Blobs {
				if !n.disk.has(name) {
					t.Errorf("the pin %s lacks %s", pin.Name, name)
				}
			}
		}
		if pins := len(n.disk.store.Pins()); pins < 2 {
			t.Errorf("%d pins", pins)
		}
		// The bytes of a partial blob are unverified, so they may be read again while the registry is up.
		s.pullAll(t, n, func(c oldContent) bool { return c.how == formats.Begun })
	})
}

// lacksRecords reports whether a release has saved too little to serve some content in an outage.
func (s *oldSite) lacksRecords(c oldContent) bool {
	switch {
	case c.private && s.format < 3: // it has saved no grants
		return true
	case c.private && c.model: // it has saved no list of files
		return c.how == formats.Pulled
	}
	return s.format == 1 && (c.how == formats.PulledByDigest || c.how == formats.Pinned) // it has saved only pulled tags
}

func TestOldDataIsServedInAnOutage(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s *oldSite) {
		s.beginOutage()
		launch(t, s.config(t, "host"), nil).stop() // what the first start has migrated has to last
		host := launch(t, s.config(t, "host"), nil)
		s.pullAll(t, s.join(t, s.config(t, "peer"), host), func(c oldContent) bool { return c.private || s.lacksRecords(c) })
		s.pullAll(t, host, s.lacksRecords)
		for _, i := range formats.Images {
			for _, data := range i.Blobs() {
				path := fmt.Sprintf("/v2/public/app/blobs/%s?ns=%s", digest.FromBytes(data), i.Registry)
				if i.Private && bytes.Equal(data, i.Layer()) {
					if status, _ := get(t, host.mirrorURL(path)); status == http.StatusOK {
						t.Errorf("a stranger gets the layer of %s", i)
					}
				}
			}
		}
	})
}

// The seed of format 1 has layers, but no manifests and no records.
func TestOldSeedServesItsPeers(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s *oldSite) {
		seed := launch(t, s.config(t, "seed"), nil)
		s.pullAll(t, s.join(t, s.config(t, "peer"), seed), isNotOnTheSeed)
		// Only one registry can have an unrecorded blob from the disk, but both have the base layer.
		state := seed.disk.bucket.State()
		if want := map[int]int{1: len(formats.Images[0].Blobs()[1])}[s.format]; state.BytesIn != int64(want) {
			t.Errorf("%d bytes from the bucket, want %d", state.BytesIn, want)
		}
	})
}

func isNotOnTheSeed(c oldContent) bool {
	return c.private || c.how == formats.Begun || c.how == formats.InContainerd || c.how == formats.Pinned
}

func TestSeedFindsOldBlobsInItsBucket(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s *oldSite) {
		if err := os.RemoveAll(filepath.Join(s.dir, "seed", config.BlobDir)); err != nil {
			t.Fatal(err)
		}
		seed := launch(t, s.config(t, "seed"), nil)
		for _, i := range formats.Images {
			if i.Since <= s.format && !isNotOnTheSeed(oldContent{how: i.Arrival, private: i.Private}) {
				if err := i.Pull(t.Context(), seed.mirrorURL("")); err != nil {
					t.Error(err)
				}
			}
		}
		if sent := s.registry.Sent(origintest.Blobs).Bytes; sent != 0 {
			t.Errorf("the registry has sent %d bytes", sent)
		}
	})
}

func TestMigratedBlobsAreNotWrittenToTheBucketAgain(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s *oldSite) {
		seed := launch(t, s.config(t, "seed"), nil)
		eventually(t, "the writes to end", func() bool { return seed.disk.bucket.State().Pending == 0 })
		if state := seed.disk.bucket.State(); state.BlobsOut != 0 {
			t.Errorf("%+v", state)
		}
	})
}

// A client can make the node save a record that names any digest. Only old records may count.
func TestNewRecordsClaimNoOldBlobs(t *testing.T) {
	t.Parallel()
	s := newOldSite(t, 1)
	image, stranger := formats.Images[0], origintest.Start(t)
	stranger.PushManifest("a/b", "1", v1.MediaTypeImageManifest, image.Manifest())
	c := s.config(t, "seed")
	c.Origin.Registries = []origin.Registry{{Host: "stranger.example", URL: stranger.URL}}
	n := launch(t, c, nil)
	if status, body := get(t, n.mirrorURL("/v2/a/b/manifests/1?ns=stranger.example")); status != http.StatusOK {
		t.Fatalf("%d %s", status, body)
	}
	n.stop()
	c.Origin.Registries = nil
	d := openOldDisk(t, c)
	for _, b := range d.store.List() {
		if content, scoped := store.Content(b.Digest); scoped && content == digest.FromBytes(image.Layer()) {
			t.Errorf("the layer has the name %s", b.Digest)
		}
	}
	if !d.has(digest.FromBytes(image.Layer())) {
		t.Error("the layer is gone")
	}
}

// openOldDisk opens only the disk of a node, so that no registry gets a request.
func openOldDisk(t *testing.T, c config.Config) *disk {
	t.Helper()
	id, err := openIdentity(&c, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	opened := new(closers)
	t.Cleanup(func() { _ = opened.close() })
	last := readTagsFile(inDataDir(&c, config.TagsFile), id.derivedKey(forTags), nil)
	d, err := openDisk(&c, last, opened)
	if err != nil || !last.file.Migrated() {
		t.Fatalf("not migrated: %v", err)
	}
	return d
}

func TestRecordsNameBlobsForRegistriesThatAreNotListed(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s *oldSite) {
		c := s.config(t, "host")
		c.Origin.Registries = nil
		c.Store.SeedStorage = "file://" + filepath.Join(s.dir, "bucket")
		d := openOldDisk(t, c)
		saved, _ := os.ReadFile(inDataDir(&c, config.BucketNamesFile))
		for _, i := range formats.Images {
			for _, registry := range []string{formats.Registry, formats.OtherRegistry} {
				name, _ := store.Scoped(registry, digest.FromBytes(i.Layer()))
				info, err := d.store.Stat(name)
				want := registry == i.Registry && i.Since <= s.format
				wantPublic := want && !i.Private
				if want != (err == nil) || info.Public != wantPublic {
					t.Errorf("%s at %s: %+v, %v", i, registry, info, err)
				}
				if d.bucket.MayUseBare(name) != wantPublic || strings.Contains(string(saved), string(name)) != wantPublic {
					t.Errorf("%s at %s: the bucket's old copy should be usable: %v", i, registry, wantPublic)
				}
			}
		}
		for _, b := range d.store.List() {
			if _, scoped := store.Content(b.Digest); !scoped && !store.IsFile(b.Digest) {
				t.Errorf("%s has no registry", b.Digest)
			}
		}
	})
}

// Package store tests a crash within each move. After one between two moves, the plan has to find the
// same moves again, although some manifests have their new names.
func TestInterruptedMigrationEndsLikeAnother(t *testing.T) {
	forEachFormat(t, func(t *testing.T, s *oldSite) {
		want := describeStore(openOldDisk(t, s.config(t, "host")).store)
		for _, every := range []int{1, 2, 3} {
			again := newOldSite(t, s.format)
			c := again.config(t, "host")
			last := readTagsFile(inDataDir(&c, config.TagsFile), make([]byte, 32), nil)
			migration := newMigration(&c, last).ForStore()
			whole := migration.Plan
			migration.Plan = func(s *store.Store) store.Plan {
				some := make(store.Moves)
				plan := whole(s)
				for i, from := range slices.Sorted(maps.Keys(plan.Moves)) {
					if i%every == 0 {
						some[from] = plan.Moves[from]
					}
				}
				return store.Plan{Moves: some}
			}
			interrupted, err := openStore(&c, migration)
			if err != nil || interrupted.Close() != nil {
				t.Fatal(err)
			}
			if got := describeStore(openOldDisk(t, c).store); got != want {
				t.Errorf("after one move in %d:\n%s\nwant:\n%s", every, got, want)
			}
		}
	})
}

func describeStore(s *store.Store) (text string) {
	for _, b := range s.List() {
		text += fmt.Sprintln(b.Digest, b.Have, b.MediaType, b.Public, b.Pinned)
	}
	for _, p := range s.Pins() {
		text += fmt.Sprintln(p.Name, p.Blobs, string(p.Note))
	}
	return text
}

// An earlier release that runs in between drops the mark of the tags file, and stores old blobs again.
func TestUpgradeAfterADowngrade(t *testing.T) {
	t.Parallel()
	s, old := newOldSite(t, 3), newOldSite(t, 3)
	c := s.config(t, "host")
	c.Origin.Registries = nil
	first := openOldDisk(t, c).store
	want := describeStore(first)
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	err := fs.WalkDir(os.DirFS(old.dir), "host", func(name string, f fs.DirEntry, err error) error {
		if err != nil || f.IsDir() {
			return err
		}
		return os.Rename(filepath.Join(old.dir, name), filepath.Join(s.dir, name))
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := describeStore(openOldDisk(t, c).store); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// Releases before format 3 save no refusals, so the grants from before their run must not count.
func TestGrantsEndWithADowngradeToFormat2(t *testing.T) {
	t.Parallel()
	s, old := newOldSite(t, 3), newOldSite(t, 2)
	if err := os.Rename(filepath.Join(old.dir, "host", config.TagsFile), filepath.Join(s.dir, "host", config.TagsFile)); err != nil {
		t.Fatal(err)
	}
	c := s.config(t, "host")
	grants := inDataDir(&c, config.GrantsFile)
	before, err := os.ReadFile(grants)
	if err != nil {
		t.Fatal(err)
	}
	s.beginOutage()
	n := launch(t, c, nil)
	if after, _ := os.ReadFile(grants); len(after) >= len(before) {
		t.Errorf("the grants file has %d bytes, and had %d", len(after), len(before))
	}
	private := formats.Images[slices.IndexFunc(formats.Images, func(i formats.Image) bool { return i.Private })]
	if private.Pull(t.Context(), n.mirrorURL("")) == nil {
		t.Errorf("%s is served", private)
	}
}
