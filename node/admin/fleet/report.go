package fleet

import (
	"cmp"
	"slices"
	"time"

	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/seed/keep"
)

// Host is what a Report says about a host.
type Host struct {
	PeerID string `json:"peer_id"`
	Answer
	Silent string `json:"silent,omitempty"` // why it did not answer; then most of Answer is not known
	Lost   bool   `json:"lost,omitempty"`   // it should be in the mesh but is not; Silent says since when
	// Unreachable means that the host says that other members cannot dial it.
	Unreachable bool `json:"unreachable,omitempty"`

	closed string // see Ask
}

// asHost describes a lost host for a Report.
func (l Lost) asHost() Host {
	state := "lost"
	if l.Stopped {
		state = "the seed has stopped"
	}
	return Host{
		PeerID: l.PeerID, Answer: Answer{Host: l.Host, Zone: l.Zone, Seed: l.Seed}, Lost: true,
		Silent: state + ", last seen " + units.DurationText(l.Ago.Duration().Round(time.Second)) + " ago",
	}
}

// Troubled reports whether an operator should look at the host.
func (h *Host) Troubled() bool { return h.Silent != "" || len(h.Trouble) > 0 }

// Report sums up the answers of all hosts.
type Report struct {
	Day      history.Total `json:"day"`   // the last 24 hours
	Month    history.Total `json:"month"` // the last 30 days
	Answered int           `json:"answered"`
	Lost     int           `json:"lost"`
	Zones    []Group       `json:"zones"`
	Versions []Group       `json:"versions"`
	Image    *Image        `json:"image,omitempty"` // with ?image=
	Kept     []Kept        `json:"kept,omitempty"`
	Hosts    []Host        `json:"hosts"` // those in trouble first, then by zone and name
	// IncompleteZones may have further hosts, because none of their nodes has listed them.
	IncompleteZones []string `json:"incomplete_zones,omitempty"`
	// ZoneBytes has the zones of Zones, and those that hosts were in earlier.
	ZoneBytes []ZoneBytes `json:"zone_bytes"`
}

// Group sums up hosts with the same zone or version.
type Group struct {
	Name     string        `json:"name"`
	Hosts    int           `json:"hosts"`
	Seeds    int           `json:"seeds"`
	Troubled int           `json:"troubled"`
	Day      history.Total `json:"day"`
	Complete int           `json:"complete"` // hosts that have the whole image that was asked about
}

// Image is an image that the hosts were asked about.
type Image struct {
	Name     string  `json:"name"`
	Blobs    int     `json:"blobs"`
	Bytes    int64   `json:"bytes"`
	Complete int     `json:"complete"` // hosts that have all of it
	Partial  int     `json:"partial"`  // hosts that have some of it
	Layers   []Layer `json:"layers,omitempty"`
}

// Layer is a blob of an Image.
type Layer struct {
	Digest string `json:"digest"`
	Size   int64  `json:"size"`
}

// Kept is an image that hosts keep ready.
type Kept struct {
	Image   string   `json:"image"`
	ID      string   `json:"id"`                // in the reports of the hosts
	Scopes  []string `json:"scopes,omitempty"`  // that it is kept for
	Hosts   int      `json:"hosts"`             // hosts that should have it, without those that do not answer or skip it
	Ready   int      `json:"ready"`             // hosts that have it, unpacked if that is wanted
	Fetched int      `json:"fetched"`           // hosts that have its layers, but do not allow to unpack them
	Failed  int      `json:"failed"`            // hosts that try again
	Skipped int      `json:"skipped,omitempty"` // hosts that cannot run it
}

// AddKept sums up how far the hosts are with an image that they keep ready.
func (r *Report) AddKept(image, id string, scopes []string) {
	k := Kept{Image: image, ID: id, Scopes: scopes}
	for i := range r.Hosts {
		for _, report := range r.Hosts[i].Kept {
			if report.ID != id {
				continue
			}
			k.Hosts++
			switch report.State {
			case keep.Ready:
				k.Ready++
			case keep.Fetched:
				k.Fetched++
			case keep.Failed:
				k.Failed++
			case keep.Skipped:
				k.Hosts--
				k.Skipped++
			}
		}
	}
	r.Kept = append(r.Kept, k)
}

// NewReport sums up hosts. image is nil if they were not asked about one.
func NewReport(hosts []Host, image *Image) *Report {
	r := &Report{Hosts: hosts, Image: image}
	zones, versions := make(map[string]*Group), make(map[string]*Group)
	for i := range hosts {
		h := &hosts[i]
		if h.Silent == "" {
			r.Answered++
		}
		if h.Lost {
			r.Lost++
		}
		complete := image != nil && h.Image != nil && h.Image.Blobs >= image.Blobs
		switch {
		case complete:
			image.Complete++
		case h.Image != nil && h.Image.Bytes > 0 && image != nil:
			image.Partial++
		}
		r.Day.Add(h.Day)
		r.Month.Add(h.Month)
		add(zones, h.Zone, h, complete)
		if !h.Lost {
			add(versions, h.Version, h, complete)
		}
	}
	r.Zones, r.Versions = sorted(zones), sorted(versions)
	slices.SortStableFunc(hosts, func(a, b Host) int {
		if a.Troubled() != b.Troubled() {
			if a.Troubled() {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Host, b.Host))
	})
	return r
}

func add(groups map[string]*Group, name string, h *Host, complete bool) {
	g := groups[name]
	if g == nil {
		g = &Group{Name: name}
		groups[name] = g
	}
	g.Hosts++
	g.Day.Add(h.Day)
	if h.Seed {
		g.Seeds++
	}
	if h.Troubled() {
		g.Troubled++
	}
	if complete {
		g.Complete++
	}
}

func sorted(groups map[string]*Group) []Group {
	out := make([]Group, 0, len(groups))
	for _, g := range groups {
		out = append(out, *g)
	}
	slices.SortFunc(out, func(a, b Group) int { return cmp.Compare(a.Name, b.Name) })
	return out
}
