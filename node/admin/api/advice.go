package api

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/mesh/trust"
	"github.com/meshd-project/meshd/seed/preheat"
)

// withAdvice makes the errors of routes name settings as the operator gives them (config.Source).
// It changes only the errors that are advice, because others may quote a registry.
func (a *API) withAdvice(routes []admin.Route) []admin.Route {
	for i, route := range routes {
		routes[i].Handle = func(w http.ResponseWriter, r *http.Request) error {
			err := route.Handle(w, r)
			var refusal *admin.Error
			if !errors.As(err, &refusal) || !isAdvice(refusal.Message) {
				return err
			}
			reworded := *refusal
			reworded.Message = a.Config.Source.Advice(refusal.Message)
			return &reworded
		}
	}
	return routes
}

// isAdvice reports whether the message of an error is advice about a setting of this node.
func isAdvice(message string) bool {
	return strings.HasPrefix(message, preheat.ErrUnlisted.Error()+":") || message == trust.ErrNoOperator.Error()
}

// rewordJob replaces the flags in the advice of a job by keys. It does not name this node's file,
// because the advice may be for other nodes.
func (a *API) rewordJob(job preheat.Job) preheat.Job {
	job.Nodes = slices.Clone(job.Nodes)
	for i := range job.Nodes {
		job.Nodes[i].Do = a.Config.Source.Keys(job.Nodes[i].Do)
	}
	return job
}
