package api

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/backend"
	"github.com/meshd-project/meshd/seed/preheat"
)

const (
	pinTimeout = 20 * time.Second // for asking the registry which blobs an image has
	maxPinTime = 10 * 365 * 24 * time.Hour
)

func (a *API) pinRoutes() []admin.Route {
	return []admin.Route{
		{Method: http.MethodGet, Path: "/v1/pins", Handle: a.listPins},
		{Method: http.MethodPost, Path: "/v1/pins", Handle: a.createPin},
		{Method: http.MethodPost, Path: "/v1/unpin", Handle: a.unpin},
	}
}

// Pin is an image that the node never evicts from its disk: an element of /v1/pins.
type Pin struct {
	Image   string          `json:"image"`
	Until   time.Time       `json:"until,omitzero"` // zero: until it is removed
	Blobs   []digest.Digest `json:"blobs"`          // the digests of all blobs of the image
	Bytes   int64           `json:"bytes"`          // of the blobs on this node
	Missing int             `json:"missing"`        // blobs that are not complete on this node
	// Moved means that the tag names another image by now, as far as the node has heard.
	Moved bool `json:"moved,omitempty"`
	// LeftOut are parts that the manifests name and that cannot be fetched; only in the response to
	// POST.
	LeftOut []preheat.LeftOut `json:"left_out,omitempty"`
	Job     preheat.ID        `json:"job,omitempty"` // the preheat job that fetches them; only in the response to POST
}

// pinBody is the body of POST /v1/pins.
type pinBody struct {
	Image     string   `json:"image"`
	Platforms []string `json:"platforms"`
	For       string   `json:"for"` // such as 720h; "": until it is removed
}

// createPin pins an image on this node and starts a preheat job for its missing blobs.
func (a *API) createPin(w http.ResponseWriter, r *http.Request) error {
	var body pinBody
	if err := admin.Decode(r, &body); err != nil {
		return err
	}
	request, err := a.preheatRequest(preheatBody{Image: body.Image, Platforms: body.Platforms, Scope: string(preheat.ScopeHere)})
	if err != nil {
		return preheatError(err)
	}
	p := store.Pin{Name: request.Image.String()}
	if body.For != "" {
		d, err := units.ParseDuration(body.For)
		if err != nil || d <= 0 || d > maxPinTime {
			return admin.Errorf(http.StatusBadRequest, "for %.40q: want a duration such as 720h, at most ten years", body.For)
		}
		p.Until = time.Now().Add(d).UTC().Truncate(time.Second)
	}
	ctx, cancel := context.WithTimeout(r.Context(), pinTimeout)
	defer cancel()
	c, err := a.Preheat.Resolve(ctx, request)
	if err != nil {
		return preheatError(err)
	}
	resolver := a.Mirror.Names()
	var manifests []digest.Digest
	for _, d := range c.Documents {
		manifests = append(manifests, d.Digest)
	}
	note := resolver.NoteFor(request.Image, c.Digest, c.Attested.Attestations, manifests)
	if err := a.Content.Pin(&p, request.Image.Ref, c, note); err != nil {
		return pinError(err)
	}
	resolver.PinsChanged()
	request.Image.Digest = c.Digest // fetch exactly what is pinned, even if the tag moves
	job, err := a.Preheat.Create(request)
	if err != nil {
		return preheatError(errors.Join(err, a.Store.Unpin(p.Name)))
	}
	out := a.pin(p)
	out.Job, out.LeftOut = job.ID, c.LeftOut
	return admin.WriteJSON(w, http.StatusCreated, out)
}

// pinError takes an error of the store about a pin, and returns an error with the HTTP status that
// the client should get.
func pinError(err error) error {
	switch {
	case errors.Is(err, store.ErrInvalid):
		return admin.Errorf(http.StatusBadRequest, "%v", err)
	case errors.Is(err, store.ErrNotFound):
		return admin.Errorf(http.StatusNotFound, "%v", err)
	}
	return err
}

func (a *API) pin(p store.Pin) Pin {
	out := Pin{Image: p.Name, Until: p.Until}
	for _, d := range p.Blobs {
		content, _ := store.Content(d)
		out.Blobs = append(out.Blobs, content)
		if info, err := a.Store.Stat(d); err == nil && info.Complete {
			out.Bytes += info.Size
		} else {
			out.Missing++
		}
	}
	return out
}

func (a *API) listPins(w http.ResponseWriter, r *http.Request) error {
	out := []Pin{}
	moved := make(map[string]bool)
	for _, image := range a.Mirror.Names().MovedPins() {
		moved[image.String()] = true
	}
	for _, p := range a.Store.Pins() {
		listed := a.pin(p)
		listed.Moved = moved[p.Name]
		if !admin.Trusted(r) && backend.IsPrivatePin(a.Store, p) {
			listed.Image = hiddenName
			listed.Blobs = make([]digest.Digest, len(p.Blobs))
		}
		out = append(out, listed)
	}
	return admin.WriteJSON(w, http.StatusOK, out)
}

// unpin removes the pin of an image, which the request has to name exactly as when it was pinned.
func (a *API) unpin(w http.ResponseWriter, r *http.Request) error {
	image, err := a.decodeImage(r)
	if err != nil {
		return err
	}
	if err := a.Store.Unpin(image.String()); err != nil {
		return pinError(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
