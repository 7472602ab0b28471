package api

import (
	"net/http"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// getDoctor runs all checks of the node: GET /v1/doctor.
func (a *API) getDoctor(w http.ResponseWriter, r *http.Request) error {
	kept := make(chan []doctor.Check, 1)
	go func() { kept <- doctor.CheckKept(r.Context(), a.Keeper, admin.Trusted(r)) }()
	coverage := make(chan []doctor.Check, 1)
	go func() { coverage <- a.checkCoverage(r.Context()) }()
	checks := append(a.Examine(r.Context()), <-coverage...)
	checks = append(checks, a.checkNewHosts()...)
	checks = append(checks, <-kept...)
	for i, c := range checks {
		if !admin.Trusted(r) {
			c = c.WithoutImages()
		}
		checks[i] = a.Reword(c)
	}
	return admin.WriteJSON(w, http.StatusOK, checks)
}
