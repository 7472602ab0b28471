package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/fleet"
)

// postForget makes all members stop reporting the named hosts as lost, and responds with these
// hosts.
func (a *API) postForget(w http.ResponseWriter, r *http.Request) error {
	var body struct {
		Hosts []string `json:"hosts"` // each a name, a peer id or zone=NAME
	}
	if err := admin.Decode(r, &body); err != nil {
		return err
	}
	if len(body.Hosts) == 0 {
		return admin.Errorf(http.StatusBadRequest, "hosts: want names, peer ids or zone=NAME")
	}
	allowFleetTimeout(w)
	members, _ := a.Census.Take(r.Context()) // hosts that are left out learn of it from other members
	lost := slices.DeleteFunc(a.askFleet(r.Context(), members, fleet.Question{Lost: true}), func(h fleet.Host) bool { return !h.Lost })
	for _, name := range body.Hosts {
		if !slices.ContainsFunc(lost, func(h fleet.Host) bool { return isNamed(h, name) }) {
			return admin.Errorf(http.StatusNotFound, "%.100q names no lost host: meshd fleet lists them", name)
		}
	}
	var ids []string
	var named []fleet.Host
	for _, h := range lost {
		if slices.ContainsFunc(body.Hosts, func(name string) bool { return isNamed(h, name) }) {
			ids, named = append(ids, h.PeerID), append(named, h)
		}
	}
	a.Watch.Forget(r.Context(), members, ids)
	return admin.WriteJSON(w, http.StatusOK, named)
}

func isNamed(h fleet.Host, name string) bool {
	zone, isZone := strings.CutPrefix(name, "zone=")
	return isZone && h.Zone == zone || name != "" && h.Host == name || h.PeerID == name
}
