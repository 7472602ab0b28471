package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/seed/preheat"
)

func (a *API) preheatRoutes() []admin.Route {
	return []admin.Route{
		{Method: http.MethodGet, Path: "/v1/preheats", Handle: a.listPreheats},
		{Method: http.MethodPost, Path: "/v1/preheats", Handle: a.createPreheat},
		{Method: http.MethodGet, Path: "/v1/preheats/{id}", Handle: a.getPreheat},
		{Method: http.MethodDelete, Path: "/v1/preheats/{id}", Handle: a.cancelPreheat},
		{Method: http.MethodPost, Path: "/v1/notify", Handle: a.notify},
	}
}

// preheatBody is the body of POST /v1/preheats.
type preheatBody struct {
	Image     string   `json:"image"`
	Platforms []string `json:"platforms"`
	Scope     string   `json:"scope"`
	Unpack    bool     `json:"unpack"`
	Timeout   string   `json:"timeout"` // such as 30m
	Token     string   `json:"token"`   // for the hub, if the image is a model
	preheat.Patterns
}

func (a *API) preheatRequest(b preheatBody) (preheat.Request, error) {
	image, err := preheat.ParseImage(b.Image, a.Config.Mirror.DefaultRegistry)
	if err != nil {
		return preheat.Request{}, err
	}
	a.Origin.RetryCredentials(image.Registry)
	r := preheat.Request{Image: image, Files: b.Patterns, Platforms: b.Platforms, Scope: preheat.Scope(b.Scope), Unpack: b.Unpack}
	if b.Token != "" {
		if !image.Model {
			return r, fmt.Errorf("%w: a token is for models only", preheat.ErrInvalid)
		}
		r.Authorization = "Bearer " + b.Token
	}
	if b.Timeout != "" {
		if r.Timeout, err = units.ParseDuration(b.Timeout); err != nil {
			return r, fmt.Errorf("%w: timeout: %w", preheat.ErrInvalid, err)
		}
	}
	return r, nil
}

func (a *API) createPreheat(w http.ResponseWriter, r *http.Request) error {
	var body preheatBody
	if err := admin.Decode(r, &body); err != nil {
		return err
	}
	request, err := a.preheatRequest(body)
	if err != nil {
		return preheatError(err)
	}
	mustKeep := r.URL.Query().Get("keep") == "true"
	if mustKeep {
		request.Scope = cmp.Or(request.Scope, preheat.ScopeAll)
	}
	version, kept := a.Keeper.Keeps(request.Image, request.Scope)
	request.Kept = kept
	if mustKeep {
		if !kept {
			return admin.Errorf(http.StatusNotFound, "%s is not kept for the scope %.80s", request.Image, request.Scope)
		}
		request.Wish = version
	}
	job, err := a.Preheat.Create(request)
	if err != nil {
		return preheatError(err)
	}
	w.Header().Set("Location", "/v1/preheats/"+job.ID.String())
	return admin.WriteJSON(w, http.StatusCreated, job)
}

// decodeImage reads a request body {"image": "NAME"}.
func (a *API) decodeImage(r *http.Request) (preheat.Image, error) {
	var body struct {
		Image string `json:"image"`
	}
	if err := admin.Decode(r, &body); err != nil {
		return preheat.Image{}, err
	}
	image, err := preheat.ParseImage(body.Image, a.Config.Mirror.DefaultRegistry)
	if err != nil {
		return preheat.Image{}, preheatError(err)
	}
	return image, nil
}

// notify starts preheat jobs for a pushed image, as --preheat-rule says.
func (a *API) notify(w http.ResponseWriter, r *http.Request) error {
	image, err := a.decodeImage(r)
	if err != nil {
		return err
	}
	res, err := a.Notifier.NotifyImage(r.Context(), image)
	if err != nil {
		return preheatError(err)
	}
	return admin.WriteJSON(w, http.StatusOK, res)
}

func (a *API) listPreheats(w http.ResponseWriter, r *http.Request) error {
	jobs := a.Preheat.List()
	for i := range jobs {
		if !admin.Trusted(r) {
			jobs[i] = hidePrivate(jobs[i])
		}
		jobs[i] = a.rewordJob(jobs[i])
	}
	return admin.WriteJSON(w, http.StatusOK, jobs)
}

func (a *API) getPreheat(w http.ResponseWriter, r *http.Request) error {
	id, err := preheat.ParseID(r.PathValue("id"))
	if err != nil {
		return preheatError(err)
	}
	job, err := a.Preheat.Get(r.Context(), id)
	if err != nil {
		return preheatError(err)
	}
	if !admin.Trusted(r) {
		job = hidePrivate(job)
	}
	return admin.WriteJSON(w, http.StatusOK, a.rewordJob(job))
}

func (a *API) cancelPreheat(w http.ResponseWriter, r *http.Request) error {
	id, err := preheat.ParseID(r.PathValue("id"))
	if err != nil {
		return preheatError(err)
	}
	job, err := a.Preheat.Cancel(r.Context(), id)
	if err != nil {
		return preheatError(err)
	}
	return admin.WriteJSON(w, http.StatusOK, a.rewordJob(job))
}

// preheatStatuses has the HTTP status that the client gets for each error of package preheat. The
// first row that matches counts.
var preheatStatuses = []struct {
	err        error
	status     int
	retryAfter time.Duration
}{
	{preheat.ErrInvalid, http.StatusBadRequest, 0},
	{preheat.ErrPlatform, http.StatusBadRequest, 0},
	{preheat.ErrUnlisted, http.StatusForbidden, 0},
	{preheat.ErrDenied, http.StatusForbidden, 0},
	{preheat.ErrNotFound, http.StatusNotFound, 0},
	{preheat.ErrUnknown, http.StatusNotFound, 0},
	{preheat.ErrBusy, http.StatusTooManyRequests, 5 * time.Second},
	{preheat.ErrAway, http.StatusServiceUnavailable, 5 * time.Second},
	{preheat.ErrClosed, http.StatusServiceUnavailable, 5 * time.Second},
}

// preheatError takes an error of package preheat, and returns an error with the HTTP status that
// the client should get.
func preheatError(err error) error {
	for _, row := range preheatStatuses {
		if errors.Is(err, row.err) {
			return &admin.Error{Status: row.status, Message: err.Error(), RetryAfter: row.retryAfter}
		}
	}
	return &admin.Error{Status: http.StatusBadGateway, Message: err.Error()}
}
