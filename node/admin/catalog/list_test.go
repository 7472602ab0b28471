package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/meshd-project/meshd/exchange/store"
)

const registry = "r.example"

// testStore is a store with images in it.
type testStore struct {
	*store.Store
	t        testing.TB
	registry string // whose copies it stores
	private  bool
}

func newTestStore(t testing.TB) testStore {
	t.Helper()
	s, err := store.Open(store.Config{Dir: t.TempDir(), MinFree: -1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return testStore{Store: s, t: t, registry: registry}
}

// name returns the name in the store of a blob of the usual registry.
func name(d digest.Digest) digest.Digest {
	name, _ := store.Scoped(registry, d)
	return name
}

func namesOf(blobs ...v1.Descriptor) (names []digest.Digest) {
	for _, b := range blobs {
		names = append(names, name(b.Digest))
	}
	return names
}

func (d testStore) put(mediaType string, data []byte) v1.Descriptor {
	d.t.Helper()
	name, err := store.Scoped(d.registry, digest.FromBytes(data))
	if err == nil {
		err = d.Put(name, mediaType, data)
	}
	if err != nil {
		d.t.Fatal(err)
	}
	if !d.private {
		d.MarkPublic(name)
	}
	return descriptor(mediaType, data)
}

func (d testStore) blob(text string) v1.Descriptor {
	d.t.Helper()
	return d.put("", []byte(text))
}

func (d testStore) document(mediaType string, v any) v1.Descriptor {
	d.t.Helper()
	return d.put(mediaType, marshal(d.t, v))
}

func (d testStore) image(config v1.Descriptor, layers ...v1.Descriptor) v1.Descriptor {
	d.t.Helper()
	return d.document(v1.MediaTypeImageManifest, imageOf(config, layers...))
}

func (d testStore) index(entries ...v1.Descriptor) v1.Descriptor {
	d.t.Helper()
	return d.document(v1.MediaTypeImageIndex, v1.Index{Versioned: specs.Versioned{SchemaVersion: 2}, Manifests: entries})
}

func imageOf(config v1.Descriptor, layers ...v1.Descriptor) v1.Manifest {
	return v1.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, Config: config, Layers: layers}
}

func descriptor(mediaType string, data []byte) v1.Descriptor {
	return v1.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(data), Size: int64(len(data))}
}

func missingBlob(text string) v1.Descriptor { return descriptor("", []byte(text)) }

func forPlatform(d v1.Descriptor, os, arch, variant string) v1.Descriptor {
	d.Platform = &v1.Platform{OS: os, Architecture: arch, Variant: variant}
	return d
}

func marshal(t testing.TB, v any) []byte {
	t.Helper()
	data, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func (d testStore) list(names Names) *Catalog {
	d.t.Helper()
	c, err := List(d.t.Context(), d, names)
	if err != nil {
		d.t.Fatal(err)
	}
	return c
}

// rows returns the images in short form: NAME [PLATFORMS] PRESENT/BLOBS SOURCE.
func (c *Catalog) rows() []string {
	out := []string{}
	for _, i := range c.Images {
		out = append(out, fmt.Sprintf("%s %v %d/%d %s", i.Image, i.Platforms, i.Blobs-i.Missing, i.Blobs, i.Source))
	}
	return out
}

func (c *Catalog) blob(t testing.TB, name digest.Digest) Blob {
	t.Helper()
	i := slices.IndexFunc(c.Blobs, func(b Blob) bool { return b.Name == name })
	if i < 0 {
		t.Fatalf("%s is not listed", name)
	}
	return c.Blobs[i]
}

func checkRows(t testing.TB, c *Catalog, want ...string) {
	t.Helper()
	if got := c.rows(); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// The catalog lists two tagged images with the right platform: an index of which the store has one
// platform, and a manifest whose platform is only in its image configuration. A layer that both
// share counts for both.
func TestImagesByTag(t *testing.T) {
	d := newTestStore(t)
	base := d.blob("base")
	amd := d.image(d.blob("config"), base, d.blob("layer"), missingBlob("gone"))
	attestation := d.image(d.blob("attestation config"), d.blob("statement"))
	index := d.index(forPlatform(amd, "linux", "amd64", ""), forPlatform(missingBlob("arm"), "linux", "arm64", "v8"), forPlatform(attestation, "unknown", "unknown", ""))
	single := d.image(d.blob(`{"os":"linux","architecture":"arm64","variant":"v8"}`), base)
	c := d.list(Names{Blobs: true, Roots: []Root{
		{Name: "r.example/app:1", Source: "pull", Manifest: name(index.Digest)},
		{Name: "r.example/arm:1", Source: "pull", Manifest: name(single.Digest)},
		{Name: "r.example/evicted:1", Source: "pull", Manifest: name(missingBlob("manifest").Digest)},
	}})
	checkRows(t, c, "r.example/app:1 [linux/amd64] 8/9 pull", "r.example/arm:1 [linux/arm64] 3/3 pull")
	if c.Unnamed != (Rest{}) || c.Partial || c.LeftOut != 0 {
		t.Errorf("%+v", c)
	}
	for blob, want := range map[digest.Digest]Blob{
		base.Digest:   {Kind: KindLayer, Of: "r.example/app:1", Images: 2},
		index.Digest:  {Kind: KindIndex, Of: "r.example/app:1", Images: 1},
		amd.Digest:    {Kind: KindManifest, Of: "r.example/app:1", Images: 1},
		single.Digest: {Kind: KindManifest, Of: "r.example/arm:1", Images: 1},
		missingBlob(`{"os":"linux","architecture":"arm64","variant":"v8"}`).Digest: {Kind: KindConfig, Of: "r.example/arm:1", Images: 1},
	} {
		if b := c.blob(t, name(blob)); b.Digest != blob || b.Private || b.Kind != want.Kind || b.Of != want.Of || b.Images != want.Images {
			t.Errorf("%+v, want %+v", b, want)
		}
	}
	if quick := d.list(Names{}); len(quick.Blobs) != 0 || quick.Blobs == nil {
		t.Errorf("blobs listed without a request: %v", quick.Blobs)
	}
}

// Untagged images are listed once, by digest, and with their repository if it is known. An index
// is listed, but not its manifests.
func TestUntaggedImages(t *testing.T) {
	d := newTestStore(t)
	amd := d.image(d.blob("c1"), d.blob("l1"))
	index := d.index(forPlatform(amd, "linux", "amd64", ""), forPlatform(missingBlob("arm"), "linux", "arm64", ""))
	lone := d.image(d.blob("c2"), d.blob("l2"), missingBlob("l3"))
	d.put(v1.MediaTypeImageManifest, []byte("[]"))
	d.blob("of nothing")
	c := d.list(Names{Repositories: map[digest.Digest]string{name(lone.Digest): "r.example/lone", name(amd.Digest): "r.example/amd"}})
	want := []string{
		fmt.Sprintf("r.example/lone@%s [] 3/4 digest", lone.Digest),
		fmt.Sprintf("%s [linux/amd64] 4/4 digest", index.Digest),
	}
	slices.SortFunc(want, func(a, b string) int { // by digest
		return strings.Compare(a[strings.Index(a, "sha256:"):], b[strings.Index(b, "sha256:"):])
	})
	checkRows(t, c, want...)
	if c.Unnamed != (Rest{Blobs: 2, Bytes: int64(len("[]") + len("of nothing"))}) {
		t.Errorf("%+v", c.Unnamed)
	}
}

// A tag is listed with its current image. A former image of the tag is listed separately, with its
// digest.
func TestMovedTag(t *testing.T) {
	d := newTestStore(t)
	before := d.image(d.blob("c1"), d.blob("l1"))
	now := d.image(d.blob("c2"), d.blob("l2"))
	pinned := namesOf(now, missingBlob("c2"), missingBlob("l2"))
	c := d.list(Names{Roots: []Root{
		{Name: "r.example/a:1", Source: "pin", Blobs: pinned, Only: true},
		{Name: "r.example/a:1", Source: "pull", Manifest: name(now.Digest)},
		{Name: "r.example/a:1", Source: "preheat", Manifest: name(before.Digest)},
	}})
	checkRows(t, c, "r.example/a:1 [] 3/3 pin", "r.example/a:1@"+before.Digest.String()+" [] 3/3 preheat")
}

// If only one platform of an index is pinned, the catalog counts only the pinned blobs for the
// pin, even if the store has other blobs of the index.
func TestPinOfOnePlatform(t *testing.T) {
	d := newTestStore(t)
	amd, arm := d.image(d.blob("c1"), d.blob("l1")), d.image(d.blob("c2"), d.blob("l2"))
	index := d.index(forPlatform(amd, "linux", "amd64", ""), forPlatform(arm, "linux", "arm64", ""))
	c := d.list(Names{Roots: []Root{{
		Name: "r.example/a:1", Source: "pin", Only: true,
		Blobs: namesOf(index, amd, missingBlob("c1"), missingBlob("l1"), missingBlob("not yet")),
	}}})
	checkRows(t, c, "r.example/a:1 [linux/amd64] 4/5 pin", arm.Digest.String()+" [] 3/3 digest")
}

// The catalog finds the layers of a private image with the help of manifests that are only in memory.
// Without a root, neither those layers nor a stored private manifest belong to a known image.
func TestPrivateImage(t *testing.T) {
	d := newTestStore(t)
	config := `{"os":"linux","architecture":"amd64"}`
	public := d.blob("public")
	d.private = true
	layer := d.blob("l1")
	manifest := marshal(t, imageOf(d.blob(config), layer, public))
	index := marshal(t, v1.Index{Manifests: []v1.Descriptor{descriptor("", manifest), missingBlob("other")}})
	documents := map[digest.Digest][]byte{name(digest.FromBytes(manifest)): manifest, name(digest.FromBytes(index)): index}
	tag := Root{Name: "r.example/p:1", Source: "pull", Manifest: name(digest.FromBytes(index)), Private: true, Documents: documents}
	spare := Root{Name: "r.example/p@1", Source: "digest", Manifest: name(digest.FromBytes(manifest)), Private: true, Documents: documents}
	c := d.list(Names{Roots: []Root{tag}, Spare: []Root{spare}, Blobs: true})
	checkRows(t, c, "r.example/p:1 [linux/amd64] 3/3 pull")
	if !c.Images[0].Private || !c.blob(t, name(layer.Digest)).Private || c.blob(t, name(public.Digest)).Private {
		t.Errorf("the wrong ones are private: %+v", c)
	}
	both := spare
	both.Manifest = tag.Manifest
	checkRows(t, d.list(Names{Spare: []Root{spare, both}}), "r.example/p@1 [linux/amd64] 3/3 digest")
	d.put(v1.MediaTypeImageManifest, manifest)
	if c := d.list(Names{}); len(c.Images) > 0 || c.Unnamed.Blobs != 4 {
		t.Errorf("%+v", c)
	}
}

// Two registries have the same image. Each copy of its manifest counts only the layers of its own
// registry, with a root and without.
func TestImageOfTwoRegistries(t *testing.T) {
	d := newTestStore(t)
	image := d.image(d.blob("config"), d.blob("layer"))
	d.registry = "other.example"
	d.image(d.blob("config"), missingBlob("layer"))
	byDigest := image.Digest.String()
	roots := []Root{{Name: "r.example/a:1", Source: "pull", Manifest: name(image.Digest)}}
	checkRows(t, d.list(Names{Roots: roots}), "r.example/a:1 [] 3/3 pull", byDigest+" [] 2/3 digest")
	rows := d.list(Names{}).rows()
	if slices.Sort(rows); !slices.Equal(rows, []string{byDigest + " [] 2/3 digest", byDigest + " [] 3/3 digest"}) {
		t.Errorf("without a root: %q", rows)
	}
	own, shared, err := BlobsOf(t.Context(), d, Names{Roots: roots}, "r.example/a:1")
	if err != nil || len(own) != 3 || shared != 0 {
		t.Errorf("%d blobs of its own, %d shared, %v", len(own), shared, err)
	}
}

// The list of a model has large files by their digests, and small ones by their names in the store.
func TestModelWithSmallFiles(t *testing.T) {
	d := newTestStore(t)
	small := v1.Descriptor{Digest: store.File([]byte("small")), Size: 1}
	p, err := d.Begin(small.Digest, 1, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	list := d.document(v1.MediaTypeImageManifest, v1.Manifest{Layers: []v1.Descriptor{d.blob("weights"), small}})
	c := d.list(Names{Roots: []Root{{Name: "hf://a/b@main", Source: "pull", Manifest: name(list.Digest)}}})
	checkRows(t, c, "hf://a/b@main [] 2/3 pull")
	if len(c.Files) > 0 {
		t.Errorf("listed as plain files: %+v", c.Files)
	}
}

// Plain files are listed separately, with their URL if it may be shown. A file stored by digest is
// recognised only by its URL.
func TestPlainFiles(t *testing.T) {
	d := newTestStore(t)
	d.private = true // files have no public mark
	file := store.File([]byte("a"))
	p, err := d.Begin(file, 1, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	byDigest := name(d.blob("whole").Digest)
	c := d.list(Names{Blobs: true, Files: map[digest.Digest]string{byDigest: "https://f.example/b"}})
	want := []File{{Name: byDigest, URL: "https://f.example/b", Size: 5, Bytes: 5}, {Name: file, Size: 1}}
	slices.SortFunc(want, func(a, b File) int { return strings.Compare(a.Name.String(), b.Name.String()) })
	if !slices.Equal(c.Files, want) || c.Unnamed.Blobs != 0 {
		t.Errorf("%+v", c)
	}
	if b := c.blob(t, file); b.Kind != KindFile || b.Private {
		t.Errorf("%+v", b)
	}
}

// If List reaches a limit, the catalog lacks the names that could not be read any more, and
// Partial is true.
func TestListIsBounded(t *testing.T) {
	d := newTestStore(t)
	d.image(d.blob("c"), d.blob("l"))
	for name, exhaust := range map[string]func(*lister){
		"bytes":   func(l *lister) { l.bytesRead = maxRead + 1 },
		"digests": func(l *lister) { l.digests = maxParts + 1 },
		"time":    func(l *lister) { l.deadline = time.Unix(0, 0) },
	} {
		l := newLister(t.Context(), d)
		exhaust(l)
		l.addUnreferenced(nil, nil)
		if !l.out.Partial || len(l.out.Images) != 0 {
			t.Errorf("%s: %+v", name, l.out)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := List(ctx, d, Names{}); !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
}
