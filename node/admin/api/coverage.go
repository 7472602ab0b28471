package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/internal/runtimes/clientsetup"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/names/tags"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

const (
	coverageTimeout = 8 * time.Second // for all registries together
	maxCoverages    = 32              // registries that one run of doctor asks about
)

// checkCoverage returns the rows of `meshd doctor` that say whether the trusted nodes know the public
// tags that this host has pulled. Users without the admin token see them too.
func (a *API) checkCoverage(ctx context.Context) []doctor.Check {
	if a.Config.Mirror.Stale == 0 || len(a.Topology.Members()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, coverageTimeout)
	defer cancel()
	pulled := byRegistry(a.Mirror.Names().PulledTags())
	coverages := make([]tags.Coverage, len(pulled))
	var all sync.WaitGroup
	for i, registry := range slices.Sorted(maps.Keys(pulled)) {
		all.Go(func() { coverages[i] = a.Tags.Coverage(ctx, pulled[registry]) })
	}
	all.Wait()
	return coverageChecks(coverages, a.hostNames())
}

// byRegistry groups the tags of the first maxCoverages registries. It leaves out loopback and
// link-local registries, which other hosts cannot pull from.
func byRegistry(pulled []names.Record) map[string][]names.Record {
	groups := make(map[string][]names.Record)
	for _, rec := range pulled {
		registry := rec.Name.Registry
		if groups[registry] != nil || len(groups) < maxCoverages && origin.CheckRemote(registry) == nil {
			groups[registry] = append(groups[registry], rec)
		}
	}
	return groups
}

// coverageChecks returns one row for all registries with the same result. hosts has the names of
// the nodes.
func coverageChecks(coverages []tags.Coverage, hosts map[string]string) (checks []doctor.Check) {
	isAlike := func(a, b tags.Coverage) bool { return a.Finding == b.Finding && slices.Equal(a.Nodes, b.Nodes) }
	for i, c := range coverages {
		isShown := slices.ContainsFunc(coverages[:i], func(other tags.Coverage) bool { return isAlike(c, other) })
		if isShown || c.Finding == tags.NoWitness {
			continue
		}
		var registries, nodes []string
		for _, other := range coverages[i:] {
			if isAlike(c, other) {
				registries = append(registries, other.Tag.Registry)
			}
		}
		for _, id := range c.Nodes {
			nodes = append(nodes, cmp.Or(hosts[id.String()], id.String()))
		}
		checks = append(checks, describeCoverage(c, registries, nodes))
	}
	return checks
}

// describeCoverage returns the row for the registries that have the result c. nodes has the names
// of the trusted nodes in c.
func describeCoverage(c tags.Coverage, registries, nodes []string) doctor.Check {
	which, where := strings.Join(registries, ", "), strings.Join(nodes, " and ")
	trusted := "the trusted node " + where
	if len(nodes) > 1 {
		trusted = "the trusted nodes " + where
	}
	risk := fmt.Sprintf("a client of this host has pulled public images from %s, such as %s. In an outage, other hosts may fail to pull them by tag: ", which, c.Tag)
	allow := fmt.Sprintf("on %s, run: %s", where, clientsetup.AllowCommand(registries...))
	row := func(level doctor.Level, found, do string) doctor.Check {
		return doctor.Check{Level: level, What: "outages", Found: found, Do: do}
	}
	switch c.Finding {
	case tags.Known:
		return row(doctor.OK, fmt.Sprintf("hosts that trust %s can look up a sample of the public tags that this host has pulled from %s", where, which), "")
	case tags.NoReply:
		return row(doctor.Skipped, fmt.Sprintf("not checked whether other hosts can look up this host's public tags of %s: no reply from %s", which, trusted), "")
	case tags.NotAllowed:
		return row(doctor.Warn, risk+"checking them is not allowed on "+trusted, allow)
	}
	if c.Tag.Runtime != hostmirrors.NoRuntime {
		return row(doctor.Warn, risk+"that tag may be from a mirror of this host, and is not known to "+trusted,
			"give all hosts the same mirrors for that registry, also the trusted nodes (docs/registries.md#existing-mirrors)")
	}
	return row(doctor.Warn, risk+"that tag is not known to "+trusted+", although checking it is allowed there",
		"if this lasts, pull the image again. To see whether the registry responds there, "+allow)
}

// preheatAdvice says how to get an image into the mesh. It begins with what the nodes need to accept
// that command.
func (a *API) preheatAdvice(ref oci.Ref) string {
	const fetch = "meshd preheat, or meshd pin on a seed"
	var where []string
	if !a.Mirror.Names().Listed(ref) {
		where = append(where, thisHost)
	}
	isEverywhere := ref.Model || ref.Registry == oci.Canonical(a.Config.Mirror.DefaultRegistry)
	if !isEverywhere && a.hasSeeds() {
		where = append(where, "each seed that does not allow the registry yet")
	}
	if len(where) == 0 {
		return "while the registry answers: " + fetch
	}
	return fmt.Sprintf("while the registry answers: run `%s` on %s, and then %s", clientsetup.AllowCommand(ref.Registry), strings.Join(where, " and on "), fetch)
}

func (a *API) hasSeeds() bool {
	for _, m := range a.Topology.Members() {
		if m.Seed {
			return true
		}
	}
	return false
}
