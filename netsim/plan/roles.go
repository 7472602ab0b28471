package plan

import (
	"fmt"
	"slices"
	"strings"
)

// role says whether clients pull on a node. No setting declares that for a seed: in a small mesh a
// seed is often one of the hosts, and in a large mesh it often has a machine of its own.
type role int

const (
	ordinaryHost role = iota
	pullingSeed       // its clients have pulled
	untriedSeed       // nothing is known, so the plan assumes that its clients pull
	separateSeed      // it has pulled nothing, in a fleet in which many hosts have
)

// fleetHosts is how many ordinary hosts must have pulled before the plan takes an idle seed for a
// machine of its own. In a smaller mesh, its clients may simply not have pulled yet.
const fleetHosts = 10

func (h *host) hasPulled() bool { return h.Month.Pulled > 0 || h.Month.Pulls > 0 }

// setRoles sets the role of each node.
func (s *survey) setRoles() {
	pulled := 0
	hasOrdinaryHosts := map[string]bool{} // by zone
	for _, h := range s.Hosts {
		if h.Seed {
			continue
		}
		hasOrdinaryHosts[h.Zone] = true
		if h.hasPulled() {
			pulled++
		}
	}
	for i := range s.Hosts {
		switch h := &s.Hosts[i]; {
		case !h.Seed:
			h.role = ordinaryHost
		case h.hasPulled():
			h.role = pullingSeed
		case pulled >= fleetHosts && hasOrdinaryHosts[h.Zone] && h.Silent == "":
			h.role = separateSeed
		default:
			h.role = untriedSeed
		}
	}
}

// withRole returns the nodes of a zone that have one of the roles.
func (s *survey) withRole(zone string, roles ...role) (found hosts) {
	for _, h := range s.Hosts {
		if h.Zone == zone && slices.Contains(roles, h.role) {
			found = append(found, h)
		}
	}
	return found
}

// pullers returns the number of nodes in a zone whose clients pull.
func (s *survey) pullers(z surveyedZone) int { return z.Hosts - len(s.withRole(z.Name, separateSeed)) }

// seedsNote returns a sentence about the seeds whose role the user may want to correct, or "".
func (s *survey) seedsNote() string {
	count := map[role]int{}
	for _, h := range s.Hosts {
		count[h.role]++
	}
	var parts []string
	if n := count[separateSeed]; n > 0 {
		parts = append(parts, fmt.Sprintf("Seeds that do not count as hosts, because nothing was pulled there in 30 days: %d.", n))
	}
	if n := count[untriedSeed]; n > 0 {
		parts = append(parts, fmt.Sprintf("Seeds that are assumed to pull like other hosts: %d.", n))
	}
	return strings.Join(parts, " ")
}
