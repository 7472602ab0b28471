package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/seed/keep"
	"github.com/meshd-project/meshd/seed/preheat"
)

// keptImage is an image that hosts keep ready: an element of /v1/kept.
type keptImage struct {
	keep.Wish          // the newest of the image's wishes; one for this node if there is any
	Scopes    []string `json:"scopes"` // of all its wishes
	// Here says how far this node is with it; nil if it is for other nodes.
	Here *keep.Report `json:"here,omitempty"`
}

func (a *API) keptRoutes() []admin.Route {
	return []admin.Route{
		{Method: http.MethodGet, Path: "/v1/kept", Handle: a.listKept},
		{Method: http.MethodPost, Path: "/v1/kept", Handle: a.keepImage},
		{Method: http.MethodPost, Path: "/v1/unkeep", Handle: a.unkeepImage},
	}
}

func (a *API) listKept(w http.ResponseWriter, r *http.Request) error {
	reports := make(map[string]keep.Report)
	for _, report := range a.Keeper.Reports() {
		reports[report.ID] = report
	}
	mayName, aliases := a.namesFor(r), keptAliases{}
	out := []keptImage{}
	for _, k := range a.keptImages() {
		if report, ok := reports[keep.ID(k.Image)]; ok {
			k.Here = &report
		}
		if !mayName(k.Image) {
			k.Image = hiddenName
			if k.Here != nil {
				*k.Here = aliases.hide(*k.Here)
			}
		}
		out = append(out, k)
	}
	return admin.WriteJSON(w, http.StatusOK, out)
}

// keptReports returns how far this node is with the kept images, for any member. It leaves out the
// digests of images that may be private, because whoever knows those can fetch the images.
func (a *API) keptReports() []keep.Report {
	reports := a.Keeper.Reports()
	if len(reports) == 0 {
		return reports
	}
	isPublic, public := a.publicNames(), make(map[string]bool)
	for _, w := range a.Keeper.Wishes() {
		public[keep.ID(w.Image)] = isPublic(w.Image)
	}
	for i := range reports {
		if r := &reports[i]; !public[r.ID] {
			r.Digest = ""
			r.Reason = preheat.CutDigests(r.Reason)
		}
	}
	return reports
}

// keptImages returns each image that hosts keep, once and without Here.
func (a *API) keptImages() (out []keptImage) {
	for _, wish := range a.Keeper.Wishes() {
		i := slices.IndexFunc(out, func(k keptImage) bool { return k.Image == wish.Image })
		if i < 0 {
			i, out = len(out), append(out, keptImage{Wish: wish})
		}
		k := &out[i]
		if a.Keeper.Concerns(wish) || !a.Keeper.Concerns(k.Wish) {
			k.Wish = wish
		}
		if !slices.Contains(k.Scopes, string(wish.Scope)) {
			k.Scopes = append(k.Scopes, string(wish.Scope))
		}
	}
	return out
}

// namesFor returns a function that reports whether a client may see the name of an image.
func (a *API) namesFor(r *http.Request) func(image string) bool {
	if admin.Trusted(r) {
		return func(string) bool { return true }
	}
	return a.publicNames()
}

// keepImage makes all hosts of a scope keep an image ready. It asks the registry first, so that
// nobody waits for an image that does not exist.
func (a *API) keepImage(w http.ResponseWriter, r *http.Request) error {
	var body preheatBody
	if err := admin.Decode(r, &body); err != nil {
		return err
	}
	request, err := a.preheatRequest(body)
	if err != nil {
		return preheatError(err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), pinTimeout)
	defer cancel()
	contents, err := a.Preheat.ResolveImage(ctx, request)
	if err != nil {
		return keepError(err)
	}
	wish, err := a.Keeper.Keep(request, contents.Private)
	if err != nil {
		return keepError(err)
	}
	return admin.WriteJSON(w, http.StatusCreated, keptAnswer{wish, a.warnOfScope(wish.Scope)})
}

// keepError is like preheatError, but adds what to do unless the error says that itself.
func keepError(err error) error {
	if errors.Is(err, preheat.ErrDenied) || errors.Is(err, preheat.ErrNotStored) {
		do, _ := preheat.Remedy(err.Error())
		err = fmt.Errorf("%w; %s", err, do)
	}
	return preheatError(err)
}

// keptAnswer is the answer to POST /v1/kept.
type keptAnswer struct {
	keep.Wish
	Warning string `json:"warning,omitempty"`
}

// warnOfScope returns a warning if a scope has no host. That is not an error, because its hosts
// may start later.
func (a *API) warnOfScope(scope preheat.Scope) string {
	if err := a.Preheat.CheckScope(scope); err != nil {
		return err.Error()
	}
	return ""
}

func (a *API) unkeepImage(w http.ResponseWriter, r *http.Request) error {
	var body struct {
		Image string        `json:"image"`
		Scope preheat.Scope `json:"scope"` // "": all that the image is kept for
	}
	if err := admin.Decode(r, &body); err != nil {
		return err
	}
	image, err := preheat.ParseImage(body.Image, a.Config.Mirror.DefaultRegistry)
	if err == nil {
		err = a.Keeper.End(image, body.Scope)
	}
	if err != nil {
		return preheatError(err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// addKept adds the images that hosts keep ready to a report on all hosts. Without the token it
// leaves out all information about images that may be private.
func (a *API) addKept(r *http.Request, report *fleet.Report) {
	mayName, shown := a.namesFor(r), make(map[string]bool)
	for _, w := range a.keptImages() {
		name, id := hiddenName, keep.ID(w.Image)
		if mayName(w.Image) {
			name, shown[id] = w.Image, true
		}
		report.AddKept(name, id, w.Scopes)
	}
	if admin.Trusted(r) {
		return
	}
	aliases := keptAliases{}
	for i, k := range report.Kept {
		if !shown[k.ID] {
			report.Kept[i].ID = aliases.of(k.ID)
		}
	}
	for _, host := range report.Hosts {
		for i, k := range host.Kept {
			if !shown[k.ID] {
				host.Kept[i] = aliases.hide(k)
			}
		}
	}
}
