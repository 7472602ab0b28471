package node

import (
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/zonelimit"
)

// openZoneLimit tells the node's budget the rate of its zone, and which registries are inside.
func openZoneLimit(p *process, m *mesh) *zonelimit.Limit {
	var inside []string
	for _, r := range p.cfg.Origin.Registries {
		if r.Zone == m.zone.Name {
			inside = append(inside, oci.Canonical(r.Host))
		}
	}
	p.limits.Zone.SetInside(inside)
	return zonelimit.Open(zonelimit.Config{
		Host: m.host, Zone: m.zone.Name, Setting: p.cfg.Exchange.ZoneLimit, File: inDataDir(&p.cfg, config.ZoneLimitFile),
		Budget: p.limits.Zone, MayBeInZone: m.mayBeInZone,
	})
}
