package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/sleep"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/catalog"
	"github.com/meshd-project/meshd/node/backend"
	"github.com/meshd-project/meshd/seed/preheat"
)

// listWait is how long a request for the catalog waits while another such request is being
// answered. Making the catalog takes up to five seconds.
const listWait = 10 * time.Second

// inUseWait is how long the removal of an image waits for blobs that are in use, for instance
// because the store is just checking them for bit rot.
const inUseWait = 5 * time.Second

func (a *API) cacheRoutes() []admin.Route {
	return []admin.Route{
		{Method: http.MethodGet, Path: "/v1/cache", Handle: admin.OneAtATime(listWait, a.listCache)},
		{Method: http.MethodDelete, Path: "/v1/cache", Handle: admin.OneAtATime(listWait, a.deleteImage)},
		{Method: http.MethodDelete, Path: "/v1/cache/{digest}", Handle: a.deleteBlob},
	}
}

// listCache responds with the catalog of the images, files and blobs on disk. If the query has
// blobs=false, the response has no list of single blobs.
func (a *API) listCache(w http.ResponseWriter, r *http.Request) error {
	names := a.names(admin.Trusted(r))
	names.Blobs = r.URL.Query().Get("blobs") != "false"
	c, err := catalog.List(r.Context(), a.Store, names)
	if err != nil {
		return fmt.Errorf("list the cache: %w", err)
	}
	if !admin.Trusted(r) {
		hideCatalog(c)
	}
	return writeCatalog(w, c)
}

// withoutDigest returns the name of an image without its digest if it also has a tag. The job that
// fetches a pinned image names it by both, and the image would be listed twice.
func withoutDigest(image string) string {
	i := strings.LastIndex(image, "@sha")
	if i < 0 || !strings.ContainsAny(path.Base(image[:i]), ":@") {
		return image
	}
	return image[:i]
}

// names returns the image names that the node knows for its blobs: from pins, from preheat jobs,
// and from the pulls of clients. If trusted is false, it leaves out the names of private images and
// the URLs of files.
func (a *API) names(trusted bool) catalog.Names {
	names := catalog.Names{Repositories: make(map[digest.Digest]string)}
	private := make(map[digest.Digest][]byte)
	add := func(r catalog.Root) { names.Roots = append(names.Roots, r) }
	for _, p := range a.Store.Pins() {
		root := catalog.Root{Name: p.Name, Source: "pin", Until: p.Until, Blobs: p.Blobs, Only: true, Private: backend.IsPrivatePin(a.Store, p)}
		if trusted || !root.Private {
			add(root)
		}
	}
	for _, h := range a.Preheat.Holdings() {
		blobs, err := backend.StoreNames(h.Ref, preheat.Contents{Layers: h.Layers})
		if err != nil || !trusted && h.Private {
			continue
		}
		root := catalog.Root{Name: withoutDigest(h.Image), Source: "preheat", Blobs: blobs, Manifest: backend.Name(h.Ref, h.Digest)}
		if h.Private {
			root.Private, root.Documents = true, private
		}
		add(root)
	}
	for _, k := range a.Mirror.Names().Known() {
		root := catalog.Root{Name: oci.Image{Ref: k.Ref, Tag: k.Tag}.String(), Source: "pull", Manifest: backend.Name(k.Ref, k.Digest)}
		if k.Private {
			if !trusted {
				continue
			}
			if k.Document != nil {
				private[root.Manifest] = k.Document
			}
			root.Private, root.Documents = true, private
		}
		switch {
		case k.Model && oci.IsCommit(k.Tag):
			names.Spare = append(names.Spare, root) // unless a branch has it too
		case k.Tag != "":
			add(root)
		case k.Private:
			root.Name, root.Source = k.Image.String(), "digest"
			names.Spare = append(names.Spare, root)
		default:
			names.Repositories[root.Manifest] = k.Ref.String()
		}
	}
	if trusted {
		names.Files = a.Files.Names()
	}
	return names
}

// writeCatalog writes a catalog as JSON, one blob at a time, because the whole text may be large.
func writeCatalog(w http.ResponseWriter, c *catalog.Catalog) error {
	head := *c
	head.Blobs = nil
	text, err := json.MarshalIndent(head, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the catalog: %w", err)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusOK)
	io.WriteString(w, strings.TrimSuffix(string(text), "null\n}")+"[") //nolint:errcheck // the client has gone
	for i := range c.Blobs {
		line, err := json.Marshal(&c.Blobs[i])
		if err != nil {
			panic(http.ErrAbortHandler) // numbers and strings always marshal
		}
		sep := ",\n    "
		if i == 0 {
			sep = "\n    "
		}
		if _, err := w.Write(append([]byte(sep), line...)); err != nil {
			return nil //nolint:nilerr // the client has gone
		}
	}
	io.WriteString(w, "]\n}\n") //nolint:errcheck // the client has gone
	return nil
}

// deleteBlob deletes a blob from the store. The path of the request has the name of one copy in the
// store, or a digest, which stands for the copies of all registries.
func (a *API) deleteBlob(w http.ResponseWriter, r *http.Request) error {
	d := digest.Digest(r.PathValue("digest"))
	if store.CheckName(d) != nil {
		return admin.Errorf(http.StatusBadRequest, "%.200q is not a digest", d)
	}
	switch err := a.deleteCopies(d); {
	case errors.Is(err, store.ErrNotFound):
		return admin.Errorf(http.StatusNotFound, "%s is not here", d)
	case errors.Is(err, store.ErrInUse):
		return admin.Errorf(http.StatusConflict, "%s is in use or pinned (`meshd pin ls`)", d)
	case err != nil:
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// deleteCopies deletes the blobs whose name or digest is d. A copy that has to stay does not keep
// the others. It fails with store.ErrNotFound if there is none.
func (a *API) deleteCopies(d digest.Digest) error {
	var errs []error
	for _, info := range a.Store.List() {
		if content, _ := store.Content(info.Digest); content != d && info.Digest != d {
			continue
		}
		if err := a.Store.Delete(info.Digest); !errors.Is(err, store.ErrNotFound) {
			errs = append(errs, err)
		}
	}
	if len(errs) == 0 {
		return store.ErrNotFound
	}
	return errors.Join(errs...)
}

// Removed is the response of DELETE /v1/cache?image=IMAGE.
type Removed struct {
	Image  string `json:"image"`
	Blobs  int    `json:"blobs"`  // removed
	Bytes  int64  `json:"bytes"`  // of them
	Shared int    `json:"shared"` // blobs that stay because other images have them too
	InUse  int    `json:"in_use"` // blobs that stay because they, or blobs that they name, are in use or pinned
}

// deleteImage deletes the blobs of an image that no other image has. The image may be named as for
// docker pull.
func (a *API) deleteImage(w http.ResponseWriter, r *http.Request) error {
	image, err := preheat.ParseImage(r.URL.Query().Get("image"), a.Config.Mirror.DefaultRegistry)
	if err != nil {
		return preheatError(err)
	}
	out := Removed{Image: image.String()}
	own, shared, err := catalog.BlobsOf(r.Context(), a.Store, a.names(true), out.Image)
	if err != nil {
		return fmt.Errorf("list the cache: %w", err)
	}
	out.Shared = shared
	ctx, cancel := context.WithTimeout(r.Context(), inUseWait)
	defer cancel()
	for _, b := range slices.Backward(own) {
		if b.Manifest && out.InUse > 0 {
			out.InUse++ // so that the image keeps its name, and can be removed later
			continue
		}
		switch err := a.deleteIdle(ctx, b.Digest); {
		case errors.Is(err, store.ErrInUse):
			out.InUse++
		case err == nil:
			out.Blobs++
			out.Bytes += b.Have
		case !errors.Is(err, store.ErrNotFound):
			return err
		}
	}
	switch {
	case len(own)+shared == 0:
		return admin.Errorf(http.StatusNotFound, "%s is not here (`meshd cache ls` lists the images)", out.Image)
	case out.Blobs == 0 && out.InUse > 0:
		return admin.Errorf(http.StatusConflict, "%s is in use or pinned (`meshd pin ls`)", out.Image)
	}
	return admin.WriteJSON(w, http.StatusOK, out)
}

// deleteIdle deletes a blob. If it is in use, deleteIdle tries again until ctx is done.
func (a *API) deleteIdle(ctx context.Context, d digest.Digest) error {
	for {
		err := a.Store.Delete(d)
		if !errors.Is(err, store.ErrInUse) || errors.Is(err, store.ErrPinned) || !sleep.For(ctx, 50*time.Millisecond) {
			return err
		}
	}
}
