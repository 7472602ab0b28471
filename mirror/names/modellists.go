package names

import (
	"cmp"
	"context"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
)

// MaxList is the maximum size in bytes of a list of files that is stored: enough for 65,536 files.
const MaxList = 24 << 20

// WantsList reports whether some client could use the list of a commit's files in an outage.
// Clients find the list by the record of the commit. The hub may know the files before there is
// such a record, because an OutageCheck shares the hub's memory but has its own records.
func (r *Resolver) WantsList(ref oci.Ref, commit string) bool {
	whole := TagName(ref, commit)
	if r.records.get(whole).Commit == "" {
		return false
	}
	return r.IsPublicModel(ref, commit) || r.Vouches(ref) || r.isHeld(whole)
}

// SaveList stores the list of a commit's files. The next run and other nodes then find it by the
// commit and its branches. After an error, call it again later: the disk may be full, or the same list
// may be arriving from a peer.
func (r *Resolver) SaveList(ref oci.Ref, commit string) error {
	whole := TagName(ref, commit)
	public := r.IsPublicModel(ref, commit)
	if old, ok := r.local(Caller{Ref: ref}, r.records.get(whole).Digest); ok && !r.hub.Complete(ref, commit) {
		_, _ = r.hub.AddList(ref, old.Data) // an earlier run may have known more files
	}
	hasList := r.records.get(whole).Digest != ""
	if !public && hasList && !r.hub.Complete(ref, commit) {
		return nil // the stored list may have more files
	}
	data, err := r.hub.List(ref, commit, !public)
	doc := newDocument(digest.FromBytes(data), "", data)
	if err != nil || len(data) > MaxList {
		return nil //nolint:nilerr // a later call would fail too
	}
	err = r.mesh().Disk.Put(ref, doc.Digest, doc.MediaType, data, !public)
	if err == nil {
		r.setList(whole, doc.Digest)
	}
	return err
}

func (r *Resolver) saveLists() {
	if r.hub != nil {
		r.hub.SaveLists()
	}
}

// forgetPrivateList drops the list of a commit that is turning public, because anonymous clients
// cannot get it until it is saved again.
func (r *Resolver) forgetPrivateList(commit Name) {
	if m := r.newestVersion(commit); m.Digest != "" && m.PublicAt.IsZero() && !r.hasPublicCopy(ManifestName(commit.Ref, m.Digest)) {
		r.setList(commit, "")
	}
}

func (r *Resolver) setList(commit Name, list digest.Digest) {
	r.eachRevision(commit, func(n Name, m Resolution) { r.learn(n, m, func(rec *Record) { rec.Digest = list }) })
}

// loadPublicLists makes the files of a public version known, from this disk or from peers.
func (r *Resolver) loadPublicLists(ctx context.Context, n Name, m Resolution, reports []Report) {
	whole := r.newestVersion(TagName(n.Ref, m.Commit))
	for _, rep := range append([]Report{{Resolution: m}, {Resolution: whole}}, WithPins(reports...)...) {
		if rep.Version == m.Version && age(rep.PublicAt) < r.cfg.maxAge() {
			r.loadList(ctx, n.Ref, rep.Target, false)
		}
	}
}

// loadPrivateLists is loadPublicLists for a client that may have private copies. Nodes may name
// different lists for a commit that has turned private, and the mesh may have only one of them.
func (r *Resolver) loadPrivateLists(ctx context.Context, ref oci.Ref, m Resolution, reports []Report) {
	tried := make(map[Target]bool)
	for _, rep := range append([]Report{{Resolution: m}}, WithPins(reports...)...) {
		if rep.Version == m.Version && !tried[rep.Target] {
			tried[rep.Target] = true
			r.loadList(ctx, ref, rep.Target, true)
		}
	}
}

// loadList takes in the list of a commit's files, unless all are known. It returns the commit.
func (r *Resolver) loadList(ctx context.Context, ref oci.Ref, t Target, private bool) string {
	if t.Digest == "" || r.hub.Complete(ref, t.Commit) {
		return t.Commit
	}
	doc, ok := r.copyOf(ctx, ManifestName(ref, t.Digest), private)
	if !ok {
		return t.Commit
	}
	commit, _ := r.hub.AddList(ref, doc.Data) // "" for an invalid list
	return cmp.Or(t.Commit, commit)
}
