package plan

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"time"
)

// Get sends a GET request to the admin API of a node and decodes the JSON response into out.
type Get func(ctx context.Context, path string, out any) error

// Question says which rollout to plan.
type Question struct {
	Image string // "": the average pull of the last day
	After string // an image whose layers are on the hosts already; may be ""
}

// survey is what a node says about its mesh, as far as a plan needs it.
type survey struct {
	Day   total
	Zones []surveyedZone
	Hosts hosts
	Image *image
	// Incomplete has the zones that may have further hosts.
	Incomplete []string `json:"incomplete_zones"`

	after  *image
	status struct {
		Zone  string
		Zones []struct {
			Zone     string
			Median   float64            `json:"median_rtt_ms"`
			ZoneRTTs map[string]float64 `json:"zone_rtt_ms"`
		}
	}
}

type surveyedZone struct {
	Name         string
	Hosts, Seeds int // Hosts includes the seeds
	Day          total
}

type total struct{ Pulled, Origin, Pulls int64 }

type image struct {
	Name   string
	Blobs  int
	Bytes  int64
	Layers []layer
}

type layer struct {
	Digest string
	Size   int64
}

type host struct {
	Zone        string
	Seed        bool
	Unreachable bool
	Silent      string // why it did not answer
	Month       total
	Traffic     traffic
	Image       struct{ Which []bool }

	role role
}

// has reports whether the host has layer i of the image. A silent host has none.
func (h *host) has(i int) bool { return i < len(h.Image.Which) && h.Image.Which[i] }

// Survey asks a node about its mesh, and returns a scenario file for a rollout there.
func Survey(ctx context.Context, get Get, q Question) ([]byte, error) {
	var s survey
	query := url.Values{"traffic": {"true"}, "image": {q.Image}}
	if err := get(ctx, "/v1/fleet?"+query.Encode(), &s); err != nil {
		return nil, err
	}
	if q.After != "" {
		var before survey
		if err := get(ctx, "/v1/fleet?image="+url.QueryEscape(q.After), &before); err != nil {
			return nil, err
		}
		if s.after = before.Image; s.after == nil || len(s.after.Layers) == 0 {
			return nil, errors.New("the node lists no layers of the image that the hosts have")
		}
	}
	if err := get(ctx, "/v1/status", &s.status); err != nil {
		return nil, err
	}
	if len(s.Zones) == 0 {
		return nil, errors.New("the node lists no hosts")
	}
	return s.file(), nil
}

// home returns the zone in which the registry is assumed to be, and why. No node knows that.
func (s *survey) home() (zone, why string) {
	best := s.Zones[0]
	for _, z := range s.Zones {
		if cmp.Or(cmp.Compare(z.Day.Origin, best.Day.Origin), cmp.Compare(z.Seeds, best.Seeds)) > 0 {
			best = z
		}
	}
	if best.Day.Origin == 0 {
		return best.Name, "no host has read from a registry yet"
	}
	return best.Name, "it has read most from registries"
}

// rtt returns the round trip between two zones or within one, 0 if it is not known. It prefers the
// node's own pings to estimates from coordinates.
func (s *survey) rtt(a, b string) time.Duration {
	var pinged, estimated float64
	for _, z := range s.status.Zones {
		if own := s.status.Zone; own == a && z.Zone == b || own == b && z.Zone == a {
			pinged = z.Median
		}
		if z.Zone == a {
			estimated = z.ZoneRTTs[b]
		}
	}
	return time.Duration(cmp.Or(pinged, estimated) * float64(time.Millisecond)).Round(10 * time.Microsecond)
}

// unreachable returns how many hosts of a zone say that they cannot be dialled.
func (s *survey) unreachable(zone string) (n int) {
	for _, h := range s.Hosts {
		if h.Zone == zone && h.Unreachable && !h.Seed {
			n++
		}
	}
	return n
}
