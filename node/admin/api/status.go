package api

import (
	"os"
	"time"

	"github.com/meshd-project/meshd/dht"
	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/seed/storage"
)

// Status is the response of /v1/status. Fields are added, never renamed. Counters start at 0 when
// the node starts or changes its zone.
type Status struct {
	PeerID  string `json:"peer_id"`
	Host    string `json:"host"` // name of the host
	Version string `json:"version"`
	Zone    string `json:"zone"` // in effect
	// ZoneSource is flag, file, aws, aws-id, gcp, azure, kubernetes, inferred (from round-trip times, in this run or
	// an earlier one) or none (not known yet).
	ZoneSource  string `json:"zone_source"`
	ZoneNext    string `json:"zone_next,omitempty"`    // inferred; in effect once nothing is being pulled
	ZoneProblem string `json:"zone_problem,omitempty"` // --zone-from failed, or the zone looks wrong
	Zones       []Zone `json:"zones"`                  // of the known members

	MeshKeys []p2p.MeshKey `json:"mesh_keys"` // in force, the newest first; empty without --mesh-key

	Seed    bool     `json:"seed"`
	Relay   bool     `json:"relay"`   // this node relays gossip between zones
	Peers   int      `json:"peers"`   // connected members
	Members int      `json:"members"` // known members
	Lost    int      `json:"lost"`    // hosts that this node misses
	Addrs   []string `json:"addrs"`   // that the node advertises
	Uptime  float64  `json:"uptime_seconds"`

	// CoordinateError is the error of this node's coordinate: 1.5 at first. Below 0.5 the coordinate is
	// used to estimate RTTs.
	CoordinateError float64 `json:"coordinate_error"`

	exchange.Status // bytes_in, bytes_out, origin_requests, duplicate_bytes, pulls, quarantined

	History History        `json:"history"`
	Store   StoreStatus    `json:"store"`
	Storage *storage.State `json:"seed_storage,omitempty"` // nil without --seed-storage
	DHT     dht.Stats      `json:"dht"`
	Gossip  gossip.Stats   `json:"gossip"`

	Verdict *Verdict `json:"verdict,omitempty"` // with ?check=true
}

// StoreStatus describes the blobs on disk.
type StoreStatus struct {
	Bytes    int64 `json:"bytes"`
	Capacity int64 `json:"capacity"` // bytes, 0 = no limit
	Pinned   int64 `json:"pinned"`   // bytes of pinned blobs
	Shelved  int64 `json:"shelved"`  // bytes of blobs in containerd's content store; not part of bytes
	Blobs    int   `json:"blobs"`    // complete
	Partials int   `json:"partials"` // incomplete: being fetched, or left by an earlier run

	Scrub ScrubStatus `json:"scrub"`
}

// Zone describes the known members of a zone, this node not included.
type Zone struct {
	Zone     string  `json:"zone"`
	Members  int     `json:"members"`
	Seeds    int     `json:"seeds"`
	Measured int     `json:"measured"`      // members with a measured RTT
	Median   float64 `json:"median_rtt_ms"` // of the measured members, 0 if there are none
	// ZoneRTTs has the round-trip times to other zones and within this one, as far as they can be
	// estimated from coordinates.
	ZoneRTTs map[string]float64 `json:"zone_rtt_ms"`
}

// Status returns the state of the node.
func (a *API) Status() Status {
	s := Status{
		PeerID: a.Host.ID().String(), Host: a.Config.DisplayName(), Version: a.Config.Version, Zone: a.Zone.Name, ZoneSource: a.Zone.Source, ZoneProblem: a.Config.Source.Fault(a.Zone.Problem),
		ZoneNext: a.NextZone(), MeshKeys: a.meshKeys(), Seed: a.Config.Seed, Relay: a.Gossip.Relay(),
		Peers: a.Topology.Connected(), Members: len(a.Topology.Members()), Lost: len(a.Watch.Lost()), Addrs: []string{},
		Uptime: time.Since(a.Started).Seconds(), CoordinateError: float64(a.Topology.Coordinate().Error),
		Status:  a.Exchange.Status(),
		History: a.history(),
		Store:   a.storeStatus(), Storage: a.storageStatus(), DHT: a.DHT.Stats(), Gossip: a.Gossip.Stats(),
	}
	if s.NotKept != nil {
		reworded := *s.NotKept
		reworded.Do = a.Config.Source.Advice(reworded.Do)
		s.NotKept = &reworded
	}
	zones := a.Topology.Zones()
	if warning := a.Zone.Warning(zones); warning != "" {
		s.ZoneProblem = warning
	}
	s.Zones = []Zone{}
	between := a.Topology.ZoneRTTs(a.Zone.Name)
	for _, z := range zones {
		rtts := make(map[string]float64)
		for to, rtt := range between[z.Name] {
			rtts[to] = milliseconds(rtt)
		}
		s.Zones = append(s.Zones, Zone{z.Name, z.Members, z.Seeds, z.Measured, milliseconds(z.Median), rtts})
	}
	for _, addr := range a.Host.Addrs() {
		s.Addrs = append(s.Addrs, addr.String())
	}
	return s
}

// meshKeys describes the mesh keys that the operator gave. The key that a node without --mesh-key
// makes for itself is not listed, because nobody can join with it.
func (a *API) meshKeys() []p2p.MeshKey {
	if a.Config.P2P.MeshKey == "" {
		return []p2p.MeshKey{}
	}
	return a.MeshKeys.Status()
}

func (a *API) storeStatus() StoreStatus {
	u := a.Store.Usage()
	return StoreStatus{
		Bytes: u.Bytes, Capacity: u.Capacity, Pinned: u.Pinned, Shelved: u.External, Blobs: u.Blobs, Partials: u.Partials,
		Scrub: a.scrubStatus(),
	}
}

func (a *API) storageStatus() *storage.State {
	if a.Storage == nil {
		return nil
	}
	s := a.Storage.State()
	return &s
}

// hostName returns the name of this host, "" if it has none.
func hostName() string {
	name, _ := os.Hostname()
	return name
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
