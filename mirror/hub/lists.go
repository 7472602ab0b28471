package hub

import (
	"cmp"
	"context"
	"slices"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
)

// This file implements names.Hub. To the resolver, the files of a commit are a manifest.

var errRevision error = oci.NoOutage("invalid name of a revision")

// Load implements names.Hub. If the files are not public, Load checks that the hub gives the
// caller the largest file. A small file would prove nothing, because the hub gives some of them to
// everybody, such as the card of a gated model.
func (h *Hub) Load(ctx context.Context, c names.Caller, revision string) (commit string, err error) {
	r, ok := parseRepository(c.Ref.Repository)
	if !ok || !(route{repository: r, revision: revision}).valid() {
		return "", errRevision
	}
	s, err := h.load(ctx, r, revision, c.Auth)
	if err != nil {
		return "", err
	}
	if !h.names.IsPublicModel(c.Ref, s.commit) && len(s.files) > 0 {
		largest := slices.MaxFunc(s.files, func(a, b entry) int { return cmp.Compare(a.size, b.size) })
		_, err = h.ask(ctx, route{resolve, r, s.commit, largest.path}, c.Auth, "")
	}
	return s.commit, err
}

func repositoryOf(ref oci.Ref) repository {
	r, _ := parseRepository(ref.Repository)
	return r
}

// Complete implements names.Hub.
func (h *Hub) Complete(ref oci.Ref, commit string) bool {
	return h.memory.complete(repositoryOf(ref), commit)
}

// Files implements names.Hub.
func (h *Hub) Files(ref oci.Ref, commit string) (files []names.ModelFile, complete bool) {
	r := repositoryOf(ref)
	s := h.memory.snapshot(r, commit)
	for _, e := range s.files {
		f := e.locate(r, commit)
		files = append(files, names.ModelFile{Path: e.path, Digest: h.files.HubDigest(f), Empty: e.size == 0})
	}
	return files, s.complete
}

// List implements names.Hub. Layer then knows the layers of the result.
func (h *Hub) List(ref oci.Ref, commit string, private bool) ([]byte, error) {
	r := repositoryOf(ref)
	s := h.memory.snapshot(r, commit)
	for _, e := range s.files {
		h.rememberLayer(r, commit, layer{h.files.HubDigest(e.locate(r, commit)), []entry{e}}, !private)
	}
	return s.manifest(r, h.files.HubDigest)
}

// AddList implements names.Hub.
func (h *Hub) AddList(ref oci.Ref, manifest []byte) (commit string, err error) {
	s, _, err := parseManifest(manifest)
	if err != nil {
		return "", err
	}
	h.memory.addSnapshot(repositoryOf(ref), s)
	return s.commit, nil
}

// listState summarizes a list of files, to detect that it has changed since it was saved.
type listState struct {
	files            int
	complete, public bool
}

// SaveLists implements names.Hub.
func (h *Hub) SaveLists() {
	for _, k := range h.memory.commits.Keys() {
		h.saveList(k)
	}
}

// saveList has the resolver store the list of a commit, if the hub has sent one and it has changed.
func (h *Hub) saveList(k revisionKey) {
	if !h.hasMesh() || !h.names.WantsList(k.ref(), k.name) {
		return
	}
	now := listState{public: h.names.IsPublicModel(k.ref(), k.name)}
	now.files, now.complete = h.memory.count(k)
	if old, _ := h.saved.Peek(k); now == old || now.files == 0 || !h.memory.listed(k.repository, k.name) {
		return
	}
	if err := h.names.SaveList(k.ref(), k.name); err != nil {
		log.Debugw("list of files not stored, trying again later", "ref", k.ref().String(), "revision", k.name, "err", err)
		return
	}
	h.saved.Add(k, now)
}
