package api

import (
	"context"
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/config"
)

// Limits is the response of GET /v1/limits: the rate limits that the node applies now.
type Limits struct {
	Download units.Rate `json:"download"`
	Upload   units.Rate `json:"upload"`
	Origin   units.Rate `json:"origin"`
}

// LimitsChange is the body of PUT /v1/limits. A limit that is missing in it stays as it is.
type LimitsChange struct {
	Download *units.Rate `json:"download,omitempty"`
	Upload   *units.Rate `json:"upload,omitempty"`
	Origin   *units.Rate `json:"origin,omitempty"`
}

// LimitsAnswer is the response to both methods on /v1/limits.
type LimitsAnswer struct {
	Limits
	Warning string `json:"warning,omitempty"` // about limits that are so low that a unit is probably missing
}

func (a *API) limitsAnswer(context.Context) any {
	l := a.limits()
	var warnings []string
	for _, row := range []struct {
		name string
		rate units.Rate
	}{{"download", l.Download}, {"upload", l.Upload}, {"origin", l.Origin}} {
		if warning := config.RateWarning(row.name, row.rate); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return LimitsAnswer{l, strings.Join(warnings, "; ")}
}

func (a *API) limits() Limits {
	l := a.Limits
	return Limits{Download: units.Rate(l.Download.Rate()), Upload: units.Rate(l.Upload.Rate()), Origin: units.Rate(l.Origin.Rate())}
}

// putLimits changes rate limits until the process ends. The next start uses the configured limits
// again.
func (a *API) putLimits(w http.ResponseWriter, r *http.Request) error {
	var c LimitsChange
	if err := admin.Decode(r, &c); err != nil {
		return err
	}
	for _, change := range []struct {
		limiter *pace.Limiter
		rate    *units.Rate
	}{{a.Limits.Download, c.Download}, {a.Limits.Upload, c.Upload}, {a.Limits.Origin, c.Origin}} {
		if change.rate != nil {
			change.limiter.SetRate(int64(*change.rate))
		}
	}
	now := a.limits()
	log.Infow("limits changed", "download", now.Download.Both(), "upload", now.Upload.Both(), "origin", now.Origin.Both())
	return admin.WriteJSON(w, http.StatusOK, a.limitsAnswer(r.Context()))
}
