package api

import (
	"context"
	"net/http"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

func (a *API) hostSettings(context.Context) any {
	return doctor.HostSettings{
		Host: hostName(), MirrorAddr: a.MirrorAddr, MirrorsFrom: a.Config.Origin.MirrorsFrom, SetupDir: a.Config.Origin.SetupDir,
		PrivilegedAddr: a.PrivilegedAddr,
	}
}

func (a *API) postRegistryProbe(w http.ResponseWriter, r *http.Request) error {
	var p doctor.Probe
	if err := admin.Decode(r, &p); err != nil {
		return err
	}
	if err := p.Check(); err != nil {
		return admin.Errorf(http.StatusBadRequest, "%v", err)
	}
	p.Authorization = a.Mirror.Unseal(p.Authorization)
	withheld := p.AtNode && !a.Mirror.MaySendLogin(r.Context(), p.Authorization, p.Registry)
	switch {
	case withheld:
		p.Authorization = ""
	case p.AtNode:
		p.Authorization = clientsetup.LoginFor(p.Authorization, p.Registry)
	}
	result := a.Probe(r.Context(), p)
	result.LoginWithheld = withheld
	result.Allowed = clientsetup.Allows(a.Config.Origin.SetupDir, oci.Canonical(p.Registry))
	return admin.WriteJSON(w, http.StatusOK, result)
}
