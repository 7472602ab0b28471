package api

import (
	"errors"
	"net/http"
	"slices"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/seed/preheat"
)

// withAdvice makes the errors of routes name settings as the operator gives them (config.Source).
func (a *API) withAdvice(routes []admin.Route) []admin.Route {
	for i, route := range routes {
		routes[i].Handle = func(w http.ResponseWriter, r *http.Request) error {
			err := route.Handle(w, r)
			var refusal *admin.Error
			if !errors.As(err, &refusal) {
				return err
			}
			reworded := *refusal
			reworded.Message = a.Config.Source.Advice(refusal.Message)
			return &reworded
		}
	}
	return routes
}

// rewordJob replaces the flags in the reasons of a job by keys. It does not name this node's file,
// because the reasons may be those of other nodes.
func (a *API) rewordJob(job preheat.Job) preheat.Job {
	source := a.Config.Source
	job.Reason = source.Keys(job.Reason)
	job.Nodes = slices.Clone(job.Nodes)
	for i := range job.Nodes {
		n := &job.Nodes[i]
		n.Reason = source.Keys(n.Reason)
		n.Do = source.Keys(n.Do)
	}
	return job
}
