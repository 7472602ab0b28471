package api

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/blobid"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/files"
	"github.com/meshd-project/meshd/node/admin/catalog"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/seed/keep"
	"github.com/meshd-project/meshd/seed/preheat"
)

// This file and private.go decide what a client without the admin token sees: a name or digest only
// if it is known to belong to a public image or model. Plain files never count as public, because
// their URL may be a secret. Hidden digests are empty, and all rows and numbers stay.

// publicNames returns a function that reports whether everybody may know the name of an image. A
// name without a record, such as that of a failed pull, is public if all of its repository is.
func (a *API) publicNames() func(image string) bool {
	names := a.names(false)
	images, repositories := make(map[string]bool), make(map[string]bool)
	for _, root := range slices.Concat(names.Roots, names.Spare) {
		images[root.Name] = true
		repositories[repositoryOf(root.Name)] = true
	}
	for name, repository := range names.Repositories {
		d, _ := store.Content(name)
		images[repository+"@"+d.String()] = true
		repositories[repository] = true
	}
	for _, k := range a.Mirror.Names().Known() {
		if k.Private {
			delete(repositories, repositoryOf(oci.Image{Ref: k.Ref, Tag: k.Tag}.String()))
		}
	}
	return func(image string) bool { return images[image] || repositories[repositoryOf(image)] }
}

// repositoryOf returns the name of an image without its tag and digest.
func repositoryOf(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if i := strings.LastIndexByte(image, ':'); i > strings.LastIndexByte(image, '/') {
		image = image[:i]
	}
	return image
}

// hideCatalog keeps only the digests of blobs that belong to a public image.
func hideCatalog(c *catalog.Catalog) {
	public := make(map[string]bool)
	for i := range c.Images {
		image := &c.Images[i]
		if !image.Private {
			public[image.Image] = true
			continue
		}
		image.Image = hiddenName
		image.Digest = ""
	}
	for i := range c.Files {
		c.Files[i].Name = ""
	}
	for i := range c.Blobs {
		if b := &c.Blobs[i]; b.Private || !public[b.Of] {
			b.Digest, b.Name, b.Of = "", "", ""
		}
	}
}

// isPublicPull reports whether everybody may know the digest of an arriving blob. image is the
// public image or model that it belongs to, if one is known.
func isPublicPull(p exchange.Pull, image string) bool {
	mayBeFile := p.Origin.Zero() || files.IsRegistry(p.Origin.Registry) || store.IsFile(p.Name)
	return !p.Private && (image != "" || !mayBeFile)
}

// hideStatus returns a status without private digests. It changes nothing that s points to.
func hideStatus(s Status) Status {
	s.Pulls = slices.Clone(s.Pulls)
	for i, p := range s.Pulls {
		if !isPublicPull(p, "") {
			s.Pulls[i].Digest = ""
		}
	}
	// The errors of a disk or a bucket name the blob that has met them.
	if s.NotKept != nil {
		s.NotKept = new(*s.NotKept)
		s.NotKept.Why = preheat.CutDigests(s.NotKept.Why)
	}
	if s.Storage != nil {
		s.Storage = new(*s.Storage)
		s.Storage.Read.Detail = preheat.CutDigests(s.Storage.Read.Detail)
		s.Storage.Write.Detail = preheat.CutDigests(s.Storage.Write.Detail)
	}
	return s
}

// hidePulls hides the name of each image that this node does not know to be public.
func (a *API) hidePulls(pulls []history.Pull) {
	isPublic := sync.OnceValue(a.publicNames)
	for i := range pulls {
		if p := &pulls[i]; !p.Public && !isPublic()(p.Image) {
			p.Image, p.Cause = hiddenName, p.Reason()
		}
	}
}

// hideEvidence leaves only who has lied and when, unless a proof is about a public layer. The hash of
// a blob's only piece is its digest.
func (a *API) hideEvidence(proofs []exchange.Evidence) {
	for i, e := range proofs {
		name := a.Store.NameOf(blobid.Of(e.Digest))
		if info, err := a.Store.Stat(name); err != nil || !info.Public || store.IsFile(name) {
			proofs[i] = exchange.Evidence{Time: e.Time, Peer: e.Peer, Size: e.Size, Piece: e.Piece, PieceSize: e.PieceSize}
		}
	}
}

// keptAliases has what stands in for the IDs of kept images in one response. An ID is a hash of the
// image's name, so it would confirm a guess.
type keptAliases map[string]string

func (k keptAliases) of(id string) string {
	if k[id] == "" {
		k[id] = fmt.Sprint("hidden-", len(k)+1)
	}
	return k[id]
}

// hide returns a report that says only how far a node is with an image.
func (k keptAliases) hide(r keep.Report) keep.Report {
	return keep.Report{ID: k.of(r.ID), State: r.State}
}
