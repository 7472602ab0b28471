package api

import (
	"context"
	"net/http"
	"strings"

	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/zonelimit"
)

// Limits is the response of GET /v1/limits: the rate limits that the node applies now.
type Limits struct {
	Download units.Rate `json:"download"`
	Upload   units.Rate `json:"upload"`
	Origin   units.Rate `json:"origin"`
	Zone     units.Rate `json:"zone"` // of all nodes of the zone together
}

// LimitsChange is the body of PUT /v1/limits. A limit that is missing in it stays as it is.
type LimitsChange struct {
	Download *units.Rate `json:"download,omitempty"`
	Upload   *units.Rate `json:"upload,omitempty"`
	Origin   *units.Rate `json:"origin,omitempty"`
	// Zone changes the limit of the whole zone, until it is changed again. ResetZone returns the nodes
	// of the zone to their settings.
	Zone      *units.Rate `json:"zone,omitempty"`
	ResetZone bool        `json:"reset_zone,omitempty"`
}

// LimitsAnswer is the response to both methods on /v1/limits.
type LimitsAnswer struct {
	Limits
	ZoneFrom string `json:"zone_from"`         // ZoneFromSetting or ZoneFromCommand
	Warning  string `json:"warning,omitempty"` // about limits that are so low that a unit is probably missing
}

// Where the limit of the zone comes from.
const (
	ZoneFromSetting = "setting"
	ZoneFromCommand = "command"
)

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
	from := ZoneFromSetting
	if a.ZoneLimit.Changed() {
		from = ZoneFromCommand
	}
	return LimitsAnswer{Limits: l, ZoneFrom: from, Warning: strings.Join(warnings, "; ")}
}

func (a *API) limits() Limits {
	l := a.Limits
	return Limits{
		Download: units.Rate(l.Download.Rate()), Upload: units.Rate(l.Upload.Rate()), Origin: units.Rate(l.Origin.Rate()),
		Zone: units.Rate(l.Zone.Rate()),
	}
}

// putLimits changes rate limits. Those of the node last until the process ends.
func (a *API) putLimits(w http.ResponseWriter, r *http.Request) error {
	var c LimitsChange
	if err := admin.Decode(r, &c); err != nil {
		return err
	}
	if err := a.changeZoneLimit(c); err != nil {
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

// changeZoneLimit carries out the part of a change that is about the zone.
func (a *API) changeZoneLimit(c LimitsChange) error {
	switch {
	case c.Zone != nil && c.ResetZone:
		return admin.Errorf(http.StatusBadRequest, "the zone's limit cannot be both set and reset")
	case c.ResetZone:
		return a.ZoneLimit.Set(nil)
	case c.Zone == nil:
		return nil
	}
	if err := zonelimit.Check(*c.Zone); err != nil {
		return admin.Errorf(http.StatusBadRequest, "%v", err)
	}
	return a.ZoneLimit.Set(c.Zone)
}
