package hub

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/access"
)

// To other nodes, and on disk, a public revision is a tag that names the manifest of its files. The name of
// its repository begins with the kind: models/OWNER/NAME.

// Registry stands for the hub in references and in messages between nodes, as one of the registries of files
// (package node/files).
const Registry = "hub.file.invalid"

func (r repository) ref() oci.Ref { return oci.Ref{Registry: Registry, Repository: r.path()} }

// MaxManifest is the maximum size of a manifest in bytes, enough for 65,536 files. Larger
// snapshots are not shared.
const MaxManifest = 24 << 20

// savedTag is a public revision whose manifest is on disk.
type savedTag struct {
	mirror.Tag
	list listState // in the manifest; zero if that is from an earlier run
}

// listState tells a list of files from an earlier one of the same revision.
type listState struct {
	commit   string
	files    int
	complete bool
}

// UsePeers lets this node ask others while the hub is away. Call it before the first client's
// request.
func (h *Hub) UsePeers(p mirror.Peers) { h.peers = p }

// Restore takes back what Tags returned before a restart. It skips the tags of images. Call it before
// UsePeers.
func (h *Hub) Restore(tags []mirror.Tag) {
	for _, t := range tags {
		if r, ok := parseRepository(t.Repository); ok && t.Registry == Registry && t.Digest.Validate() == nil && t.At.Before(time.Now()) {
			h.saved.Add(revisionKey{r, t.Name}, savedTag{Tag: t})
		}
	}
}

// Tags returns the public revisions that the hub was asked about. Their manifests are on disk.
func (h *Hub) Tags() (all []mirror.Tag) {
	for _, k := range h.memory.revisions.Keys() {
		h.save(k)
	}
	for _, s := range h.saved.Values() {
		all = append(all, s.Tag)
	}
	return all
}

// PublicTag answers another node's question about a revision. If the hub's last answer is older than maxAge,
// it asks the hub, without credentials.
func (h *Hub) PublicTag(ctx context.Context, repository, name string, maxAge time.Duration) (mirror.Tag, error) {
	r, ok := parseRepository(repository)
	if !ok || !(route{repository: r, revision: name}).valid() {
		return mirror.Tag{}, errors.New("invalid name of a revision")
	}
	k := revisionKey{r, name}
	if known, ok := h.save(k); ok && time.Since(known.At) <= maxAge {
		return known, nil
	}
	// Many nodes may ask the same at the same time.
	_, err := access.Ask(ctx, h.access, r.ref(), "", "list "+name, func(ctx context.Context) (*snapshot, error) {
		return h.load(ctx, r, name, "")
	})
	if err != nil {
		return mirror.Tag{}, err
	}
	known, ok := h.save(k)
	if !ok {
		return mirror.Tag{}, fmt.Errorf("%s is not public", r)
	}
	return known, nil
}

// announce tells trusted nodes that a revision is in use, so that they know it while the hub is
// away. They ask the hub themselves whether all its files are public. Call it only for a
// repository whose name everybody may know.
func (h *Hub) announce(r repository, name string) {
	if h.peers != nil && !h.access.IsPrivate(r.ref()) {
		h.peers.UsesTag(r.ref(), name, mirror.NoRuntime, "")
	}
}

// parseRepository is the inverse of repository.path.
func parseRepository(path string) (repository, bool) {
	kind, id, _ := strings.Cut(path, "/")
	r := repository{kind, id}
	return r, (kind == models || kind == datasets || kind == spaces) && route{repository: r, revision: "main"}.valid()
}

// save writes what is known about a public revision to disk, for this node after a restart and for others.
// It returns what is on disk.
func (h *Hub) save(k revisionKey) (mirror.Tag, bool) {
	old, had := h.saved.Peek(k)
	is, known := h.memory.revisions.Peek(k)
	if !known || !is.at.After(old.At) && old.list.complete || !h.access.IsPublic(k.ref()) {
		return old.Tag, had
	}
	if had && old.list.commit == "" { // the file may know more than this run
		if _, data, ok := h.docs.Get(old.Digest); ok {
			if s, _, err := parseManifest(data); err == nil && s.commit == is.commit {
				h.memory.addSnapshot(k.repository, s)
			}
		}
	}
	s := h.memory.snapshot(k.repository, is.commit)
	if len(s.files) == 0 || !s.complete && !is.told {
		return old.Tag, had
	}
	now := savedTag{mirror.Tag{Ref: k.ref(), Name: k.name, Digest: old.Digest, At: is.at}, listState{s.commit, len(s.files), s.complete}}
	if now.list != old.list {
		data, err := s.manifest(k.repository, func(f File) digest.Digest { return h.files.HubName(f, false) })
		if err != nil || len(data) > MaxManifest {
			return old.Tag, had
		}
		now.Digest = digest.FromBytes(data)
		if err := h.docs.Put(now.Digest, ManifestType, data); err != nil {
			log.Warnw("list of files not stored", "ref", k.String(), "revision", k.name, "err", err)
			return old.Tag, had
		}
	}
	h.saved.Add(k, now)
	return now.Tag, true
}

// unsave forgets the saved revisions of a repository that is not public any more.
func (h *Hub) unsave(r repository) {
	for _, k := range h.saved.Keys() {
		if k.repository == r {
			h.saved.Remove(k)
		}
	}
}

// restorer returns the function that takes what is known about a public revision from disk or, if that is
// nothing, from other nodes. It leaves alone what this run has heard from the hub.
func (h *Hub) restorer(rt route) func(ctx context.Context, maxAge time.Duration) {
	r, name := rt.repository, rt.revision
	return func(ctx context.Context, maxAge time.Duration) {
		is, _ := h.memory.revision(r, name)
		if is.told || h.access.IsPrivate(r.ref()) || h.access.IsPublic(r.ref()) && h.memory.complete(r, is.commit) {
			return
		}
		if saved, ok := h.saved.Get(revisionKey{r, name}); ok {
			if _, data, ok := h.docs.Get(saved.Digest); ok && h.keepManifest(r, saved.Tag, data) == nil {
				return
			}
		}
		if err := h.askPeers(ctx, r, name, maxAge); err != nil {
			log.Debugw("no other node knows the revision", "ref", r.String(), "revision", name, "err", err)
		}
	}
}

// askPeers takes what another node has heard about a public revision at most maxAge ago.
func (h *Hub) askPeers(ctx context.Context, r repository, name string, maxAge time.Duration) error {
	if h.peers == nil {
		return errors.New("no peers")
	}
	known, err := h.peers.Tag(ctx, r.ref(), name, mirror.NoRuntime, maxAge)
	if err != nil {
		return err
	}
	data, err := h.peers.Manifest(ctx, mirror.BlobWant{Digest: known.Digest, Size: -1})
	if err != nil {
		return err
	}
	if known.Digest.Algorithm().FromBytes(data) != known.Digest {
		return fmt.Errorf("%w: manifest digest mismatch", errAnswer)
	}
	return h.keepManifest(r, known, data)
}

// keepManifest remembers what a manifest says about a public revision.
func (h *Hub) keepManifest(r repository, is mirror.Tag, data []byte) error {
	s, _, err := parseManifest(data)
	if err != nil {
		return err
	}
	if IsCommit(is.Name) && s.commit != is.Name {
		return fmt.Errorf("%w: manifest of another commit", errAnswer)
	}
	h.memory.addSnapshot(r, s)
	h.memory.setRevision(r, is.Name, revision{commit: s.commit, told: true, at: is.At})
	h.access.Allow(r.ref(), "", is.At)
	return nil
}
