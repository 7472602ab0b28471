package api

import (
	"net/http"
	"strconv"
	"time"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/history"
)

// History is what the node and its clients did lately. It survives restarts.
type History struct {
	Day   history.Total `json:"day"`   // the last 24 hours
	Month history.Total `json:"month"` // the last 30 days
	// Trouble says which pulls failed within the last hour, and why; "" if none did.
	Trouble string `json:"trouble"`
	// Bypass says whose private pulls have bypassed the node within the last hour.
	Bypass string `json:"bypass,omitempty"`
}

func (a *API) history() History {
	now := time.Now()
	return History{a.Pulled.Last(24*time.Hour, now), a.Pulled.Last(history.Keep, now), a.Pulled.Trouble(now), a.Pulled.BypassTrouble(now)}
}

// getPastPulls lists the pulls of clients since ?since=TIME (RFC 3339; by default the last 24 hours),
// the newest first, and with ?failed=true only those that failed or were refused. ?limit=N keeps
// the newest N.
func (a *API) getPastPulls(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	since := time.Now().Add(-24 * time.Hour)
	if text := q.Get("since"); text != "" {
		var err error
		if since, err = time.Parse(time.RFC3339, text); err != nil {
			return admin.Errorf(http.StatusBadRequest, "since %.40q: want a time such as 2006-01-02T15:04:05Z", text)
		}
	}
	out := []history.Pull{}
	for _, p := range a.Pulled.Since(since) {
		refused := p.Result == history.Refused || p.Result == history.Bypassed
		if q.Get("failed") != "true" || p.Result == history.Failed || refused {
			out = append(out, p)
		}
	}
	if text := q.Get("limit"); text != "" {
		limit, err := strconv.Atoi(text)
		if err != nil || limit < 0 {
			return admin.Errorf(http.StatusBadRequest, "limit %.40q: want a number of pulls", text)
		}
		out = out[:min(len(out), limit)]
	}
	if !admin.Trusted(r) {
		a.hidePulls(out)
	}
	return admin.WriteJSON(w, http.StatusOK, out)
}
