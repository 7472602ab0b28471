package api

import (
	"maps"
	"slices"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

// checkNewHosts returns the row of `meshd doctor` that says what a new host needs for an outage.
func (a *API) checkNewHosts() []doctor.Check {
	if a.Config.Mirror.Stale == 0 || len(a.Topology.Members()) == 0 {
		return nil
	}
	resolver := a.Mirror.Names()
	return []doctor.Check{describeNewHosts(a.Config.Mirror.DefaultRegistry, resolver.PulledTags(), resolver.Listed)}
}

// describeNewHosts names the registries of the pulled public tags that are not allowed. That is no
// warning, because these registries have responded to this host, so this host lacks nothing.
func describeNewHosts(defaultRegistry string, pulled []names.Record, isListed func(oci.Ref) bool) doctor.Check {
	found := "in an outage, a host asks other nodes only about " + defaultRegistry +
		", its allowed registries, and those that have responded to it before. So allow your other registries on each new host"
	unlisted := slices.DeleteFunc(slices.Sorted(maps.Keys(byRegistry(pulled))), func(registry string) bool {
		return isListed(oci.Ref{Registry: registry})
	})
	if len(unlisted) == 0 {
		found += " (meshd setup registry, or the chart's value `registries`)"
	} else {
		found += ": run `" + clientsetup.AllowCommand(unlisted...) + "` there, or set the chart's value `registries`"
	}
	return doctor.Check{Level: doctor.OK, What: "new hosts", Found: found}
}
