package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/meshd-project/meshd/internal/clientsetup"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/node/doctor"
	"github.com/meshd-project/meshd/node/tags"
	"github.com/meshd-project/meshd/seed/origin"
)

const (
	coverageTimeout = 8 * time.Second // for all registries together
	maxCoverages    = 32              // registries that one run of doctor asks about
)

// checkCoverage returns the rows of `meshd doctor` that say whether other hosts could resolve this
// host's public tags in an outage.
func (a *API) checkCoverage(ctx context.Context) []doctor.Check {
	if a.Config.Mirror.Stale == 0 || len(a.Topology.Members()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, coverageTimeout)
	defer cancel()
	registries := a.usedRegistries()
	coverages := make([]tags.Coverage, len(registries))
	var all sync.WaitGroup
	for i, registry := range registries {
		all.Go(func() { coverages[i] = a.Tags.Coverage(ctx, registry) })
	}
	all.Wait()
	return coverageChecks(registries, coverages, a.hostNames())
}

// usedRegistries returns the registries that setup has allowed on this host, and those from which
// its clients have pulled public tags. It leaves out those that no other host can mean.
func (a *API) usedRegistries() []string {
	noted, _ := clientsetup.ReadAll(a.Config.Origin.SetupDir) // the node logs the error elsewhere
	var used []string
	for _, registry := range slices.Concat(noted.Allowed, a.Mirror.Names().PulledRegistries()) {
		if origin.CheckRemote(registry) == nil && !slices.Contains(used, registry) {
			used = append(used, registry)
		}
	}
	return slices.Sorted(slices.Values(used[:min(len(used), maxCoverages)]))
}

// coverageChecks returns one row for all registries with the same result. hosts has the names of
// the nodes.
func coverageChecks(registries []string, coverages []tags.Coverage, hosts map[string]string) (checks []doctor.Check) {
	var results []string
	alike := make(map[string][]int) // positions, by result
	for i, c := range coverages {
		result := fmt.Sprint(c)
		if alike[result] == nil {
			results = append(results, result)
		}
		alike[result] = append(alike[result], i)
	}
	for _, result := range results {
		var names []string
		for _, i := range alike[result] {
			names = append(names, registries[i])
		}
		checks = append(checks, describeCoverage(names, coverages[alike[result][0]], hosts)...)
	}
	return checks
}

// describeCoverage returns the rows for registries with one result.
func describeCoverage(registries []string, c tags.Coverage, hosts map[string]string) (checks []doctor.Check) {
	add := func(level doctor.Level, found, do string) {
		checks = append(checks, doctor.Check{Level: level, What: "outages", Found: found, Do: do})
	}
	namesOf := func(ids []peer.ID) (names []string) {
		for _, id := range ids {
			names = append(names, cmp.Or(hosts[id.String()], id.String()))
		}
		return names
	}
	which := strings.Join(registries, ", ")
	warn := func(ids []peer.ID, cause, purpose string) {
		where := strings.Join(namesOf(ids), " and ")
		add(doctor.Warn, fmt.Sprintf("in an outage of %s, other hosts could not pull its public images by tag: %s %s", which, cause, where),
			fmt.Sprintf("%son %s, run: %s", purpose, where, clientsetup.AllowCommand(registries...)))
	}
	if c.Covered {
		add(doctor.OK, fmt.Sprintf("a trusted node learns the public tags of %s: %s", which, listSome(namesOf(c.Learning))), "")
	}
	if len(c.Unknown) > 0 {
		add(doctor.Skipped, fmt.Sprintf("not checked whether a trusted node can check the tags of %s: no reply from %s, which may be of an earlier release",
			which, listSome(namesOf(c.Unknown))), "")
	}
	if len(c.NotAllowed) > 0 {
		warn(c.NotAllowed, "that registry is not allowed on the trusted node", "")
	}
	if len(c.Unreached) > 0 {
		warn(c.Unreached, "that registry cannot be reached from the trusted node", "to see why, ")
	}
	return checks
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
