package explore

import (
	"context"
	"fmt"
	"slices"

	"github.com/meshd-project/meshd/netsim"
	"github.com/meshd-project/meshd/netsim/quantity"
	"github.com/meshd-project/meshd/netsim/report"
	"github.com/meshd-project/meshd/netsim/spec"
)

// maxOverProxy is the limit for each site: the highest value that Site.OverProxy may have.
const maxOverProxy = 4.0

// graceSeconds is taken off a site's time before it is compared. Otherwise the round trips in which
// nodes find each other would decide the figure of every short pull.
const graceSeconds = 1

// leastProxyLink is the link of a proxy's server, unless the hosts of its zone have a faster one.
const leastProxyLink quantity.Rate = 10e9 / 8

// Site compares the time of a zone with its time if each zone had a caching proxy.
type Site struct {
	Zone   string  `json:"zone"`
	LastS  float64 `json:"last_s"`  // the time of its slowest host
	ProxyS float64 `json:"proxy_s"` // LastS with the proxies
}

// OverProxy returns how many times as long as with a proxy the site took, after graceSeconds. It is
// at least 1, so that a fast site does not make up for a slow one in a mean.
func (s Site) OverProxy() float64 { return max((s.LastS-graceSeconds)/s.ProxyS, 1) }

func (s Site) isSlow() bool { return s.OverProxy() > maxOverProxy }

func (s Site) String() string {
	return fmt.Sprintf("site %s is slow: %.1f s, with a proxy %.1f s", s.Zone, s.LastS, s.ProxyS)
}

// overProxy returns the highest Site.OverProxy of the verdict, 0 if it has no sites.
func (v Verdict) overProxy() (worst float64) {
	for _, s := range v.Sites {
		worst = max(worst, s.OverProxy())
	}
	return worst
}

// slowSites returns the sites that exceed maxOverProxy.
func (v Verdict) slowSites() []Site {
	return slices.DeleteFunc(slices.Clone(v.Sites), func(s Site) bool { return !s.isSlow() })
}

// compareSites returns a Site for each zone in which hosts finished the run r of a scenario. It returns
// none if the model of the proxies does not fit the scenario.
//
// A proxy passes bytes on while they arrive. So a site needs as long as its proxy's own pull from the
// registry, or as long as the image takes from the proxy to all hosts, whichever is longer.
func compareSites(ctx context.Context, s *spec.Scenario, r *report.Result) ([]Site, error) {
	sites := []Site{}
	if !fitsProxies(s) {
		return sites, nil
	}
	proxies, err := netsim.Run(ctx, onlyProxies(s), netsim.Options{System: "direct", Workers: 1})
	if err != nil {
		return nil, fmt.Errorf("%s, proxies: %w", s.Name, err)
	}
	pulled := map[string]float64{}
	for _, z := range proxies.ZoneTimes {
		pulled[z.Zone] = z.LastS
	}
	for _, z := range r.ZoneTimes {
		if z.Hosts > 0 && pulled[z.Zone] > 0 {
			local := secondsFromProxy(s, s.Zones[s.ZoneIndex(z.Zone)])
			sites = append(sites, Site{Zone: z.Zone, LastS: z.LastS, ProxyS: max(pulled[z.Zone], local)})
		}
	}
	return sites, nil
}

// fitsProxies reports whether all hosts pull at once, and nothing goes wrong.
func fitsProxies(s *spec.Scenario) bool {
	return len(s.Arrivals) == 1 && s.Arrivals[0].Kind == "at_once" && len(s.Faults) == 0
}

// onlyProxies returns the scenario with a proxy's server as the only host of each zone that has hosts.
func onlyProxies(s *spec.Scenario) *spec.Scenario {
	one := withoutMesh(s)
	one.Classes = nil
	one.Zones = slices.Clone(s.Zones)
	for i := range one.Zones {
		z := &one.Zones[i]
		z.Hosts = min(z.Hosts, 1)
		z.SeedsAmongHosts = 0
		z.Host.Down = proxyLink(*z)
	}
	return one
}

func proxyLink(z spec.Zone) quantity.Rate { return max(z.Host.Down, leastProxyLink) }

// secondsFromProxy returns how long the hosts of a zone need for an image that their proxy has.
func secondsFromProxy(s *spec.Scenario, z spec.Zone) float64 {
	rate := min(float64(z.Host.Down), float64(proxyLink(z))/float64(z.Hosts))
	return float64(s.Lacks(z.Name)) * (1 + float64(s.Network.Overhead)) / rate
}
