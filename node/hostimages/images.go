package hostimages

import (
	"errors"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
)

const (
	// databaseFile is containerd's database, seen from its content store.
	databaseFile = "../io.containerd.metadata.v1.bolt/meta.db"
	sourceLabel  = "containerd.io/distribution.source." // followed by the registry
	maxAttempts  = 10                                   // to read the database between two of containerd's changes
	maxManifest  = 4 << 20                              // bytes
)

// image is one of containerd's records of an image.
type image struct {
	ref     oci.Ref
	target  digest.Digest // its manifest or index
	updated time.Time
}

// blob is a file of the content store, with a repository from which containerd has it.
type blob struct {
	ref      oci.Ref
	digest   digest.Digest
	manifest bool
}

// contentStore is the directory of containerd's content store.
type contentStore string

// images returns the images of all namespaces that come from a registry, the newest first.
func (c contentStore) images() (list []image, err error) {
	f, err := os.Open(filepath.Join(string(c), databaseFile))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for range maxAttempts {
		if list, err = readImages(f); !errors.Is(err, errChanged) {
			break
		}
	}
	return list, err
}

// readImages reads v1/NAMESPACE/images/NAME and v1/NAMESPACE/content/blob/DIGEST of a database.
func readImages(file io.ReaderAt) (list []image, err error) {
	s := newSnapshot(file)
	for _, namespace := range s.list(s.list(s.top)["v1"]) {
		content := s.list(s.list(s.list(namespace)["content"])["blob"])
		for name, record := range s.list(s.list(namespace)["images"]) {
			fields := s.list(record)
			ref, ok := repositoryOf(name)
			i := image{ref: ref, target: digest.Digest(s.list(fields["target"])["digest"].value)}
			_ = i.updated.UnmarshalBinary(fields["updatedat"].value) // only for the order
			if ok && i.target.Validate() == nil && isSource(ref, s.list(s.list(content[i.target.String()])["labels"])) {
				list = append(list, i)
			}
		}
	}
	if err := s.done(); err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(a, b image) int { return b.updated.Compare(a.updated) })
	return list, nil
}

// isSource reports whether the labels of a manifest say that it was pulled from a repository, or
// pushed to it. An image's name does not show that: docker names a local build docker.io/library/NAME.
func isSource(ref oci.Ref, labels map[string]item) bool {
	registry := (&url.URL{Host: ref.Registry}).Hostname() // the label has no port
	for key, repositories := range labels {
		host, ok := strings.CutPrefix(key, sourceLabel)
		if ok && oci.Canonical(host) == registry && slices.Contains(strings.Split(string(repositories.value), ","), ref.Repository) {
			return true
		}
	}
	return false
}

// repositoryOf reads HOST[:PORT]/REPOSITORY[:TAG][@DIGEST].
func repositoryOf(name string) (ref oci.Ref, ok bool) {
	name, _, _ = strings.Cut(name, "@")
	host, path, _ := strings.Cut(name, "/")
	path, _, _ = strings.Cut(path, ":")
	return oci.Ref{Registry: oci.Canonical(host), Repository: path}, origin.CheckHost(host) == nil && oci.ValidRepository(path)
}

// find returns the name and size of a blob's file, or "" if there is none.
func (c contentStore) find(d digest.Digest) (name string, size int64) {
	if d.Validate() != nil {
		return "", 0
	}
	name = filepath.Join(string(c), "blobs", string(d.Algorithm()), d.Encoded())
	info, err := os.Lstat(name)
	if err != nil || !info.Mode().IsRegular() {
		return "", 0
	}
	return name, info.Size()
}

// blobs returns the files of images, each once for each repository.
func (c contentStore) blobs(images []image) (list []blob) {
	seen := make(map[blob]bool)
	var add func(blob)
	add = func(b blob) {
		if seen[b] {
			return
		}
		seen[b] = true
		name, size := c.find(b.digest)
		if name == "" {
			return
		}
		list = append(list, b)
		if b.manifest && size <= maxManifest {
			for _, part := range readParts(name, b) {
				add(part)
			}
		}
	}
	for _, i := range images {
		add(blob{i.ref, i.target, true})
	}
	return list
}

// readParts returns what a manifest or an index names, or nothing if its file is damaged.
func readParts(name string, of blob) (parts []blob) {
	data, err := os.ReadFile(name)
	if err != nil || !oci.Matches(of.digest, data) {
		return nil
	}
	for _, p := range oci.Parts(data) {
		parts = append(parts, blob{of.ref, p.Digest, p.Manifest})
	}
	return parts
}
