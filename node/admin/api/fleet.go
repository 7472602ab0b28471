package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/blobid"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/node/backend"
	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/seed/preheat"
)

// fleetWait is how long a request for the fleet waits for an earlier one.
const fleetWait = 10 * time.Second

// fleetTimeout is the time for a response that needs answers from all members. It allows for
// asking them twice.
const fleetTimeout = 4 * time.Minute

// allowFleetTimeout gives a response more time than the server does.
func allowFleetTimeout(w http.ResponseWriter) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(fleetTimeout)) // else the server's stays
}

// FleetAnswer returns the state of this node, for other members and for this node's own report.
func (a *API) FleetAnswer(_ context.Context, q fleet.Question) fleet.Answer {
	h := a.history()
	out := fleet.Answer{
		Host: a.Config.DisplayName(), Version: a.Config.Version, Zone: a.Zone.Name, Seed: a.Config.Seed, Day: h.Day, Month: h.Month, Trouble: a.troubles(h),
	}
	out.ZoneLimit = a.Limits.Zone.Rate()
	now := time.Now()
	out.DayByZone = a.History.Totals.ByZone(24*time.Hour, now)
	out.MonthByZone = a.History.Totals.ByZone(history.Keep, now)
	if q.Kept {
		out.Kept = a.keptReports()
	}
	if len(q.Blobs) > 0 {
		out.Image = a.share(q.Blobs)
	}
	if q.Which {
		for i, d := range q.Blobs {
			info, _ := a.Store.Stat(a.Store.NameOf(blobid.Of(d)))
			out.Image.Which = append(out.Image.Which, info.Complete)
			if info.Complete && !info.Public {
				out.Image.Private = append(out.Image.Private, i)
			}
		}
	}
	a.Watch.Answer(q, &out)
	if q.Traffic {
		out.Traffic = a.traffic()
	}
	return out
}

// traffic returns how fast bytes have come to this node in the last hour.
func (a *API) traffic() *fleet.Traffic {
	t, limits, speeds := fleet.NewTraffic(a.History.Steps(time.Now())), a.limits(), a.Exchange.PeerSpeeds()
	t.Download, t.Upload, t.Origin = int64(limits.Download), int64(limits.Upload), int64(limits.Origin)
	t.ZoneLimit = int64(limits.Zone)
	t.KeepInZone, t.WaitForPeers = a.Config.Exchange.KeepInZone, a.Config.Exchange.WaitForPeers
	for _, h := range a.Topology.Hosts() {
		if h.Zone == a.Zone.Name {
			t.Near = max(t.Near, speeds[h.ID])
		} else {
			t.Far = max(t.Far, speeds[h.ID])
		}
	}
	return t
}

// troubles returns what an operator should know about this node. It names no images, URLs or paths.
func (a *API) troubles(h History) []string {
	out := []string{}
	if err := a.Ready(); err != nil {
		out = append(out, "not ready: "+err.Error())
	}
	if a.Exchange.Status().NotKept != nil {
		out = append(out, "keeps nothing of what it pulls: see its meshd status")
	}
	if s := a.storageStatus(); s != nil && cmp.Or(s.Read.Problem, s.Write.Problem) != "" {
		out = append(out, "its bucket fails: "+cmp.Or(s.Read.Problem, s.Write.Problem))
	}
	for _, sentence := range []string{h.Trouble, h.Bypass, a.HeldBy()} {
		if sentence != "" {
			out = append(out, sentence)
		}
	}
	return append(out, a.Reads.Failing()...)
}

// share returns how many of the blobs, and how many of their bytes, are on this host.
func (a *API) share(blobs []digest.Digest) *fleet.Share {
	s := &fleet.Share{}
	if free, reserved, err := a.Store.Space(); err == nil {
		left := max(0, free-reserved)
		s.Free = &left
	}
	for _, d := range blobs {
		info, err := a.Store.Stat(a.Store.NameOf(blobid.Of(d)))
		if err != nil {
			continue
		}
		s.Bytes += info.Have
		if info.Complete {
			s.Blobs++
		}
	}
	return s
}

// Fleet is the response of /v1/fleet.
type Fleet struct {
	fleet.Report
	Alone *doctor.Check `json:"alone,omitempty"` // see Verdict
}

// getFleet asks all members for their state, and with ?image=NAME how much of an image they have.
// With ?traffic=true they add their traffic of the last hour, and which of the layers they have.
// That response is for `meshd sim plan`, and leaves lost hosts out.
func (a *API) getFleet(w http.ResponseWriter, r *http.Request) error {
	allowFleetTimeout(w)
	var image *fleet.Image
	q := fleet.Question{Kept: true, Traffic: r.URL.Query().Get("traffic") == "true"}
	q.Lost = !q.Traffic
	if name := r.URL.Query().Get("image"); name != "" {
		var err error
		if image, q.Blobs, err = a.blobsToFind(r, name); err != nil {
			return err
		}
		q.Which = q.Traffic
	}
	members, incomplete := a.Census.Take(r.Context())
	hosts := a.askFleet(r.Context(), members, q)
	alone := a.WhyAlone(r.Context())
	if alone != nil && alone.Level != doctor.OK {
		self := &hosts[slices.IndexFunc(hosts, func(h fleet.Host) bool { return h.PeerID == a.Host.ID().String() })]
		self.Trouble = append(self.Trouble, "no peer is connected ("+alone.What+")")
	}
	report := fleet.NewReport(hosts, image)
	report.IncompleteZones = incomplete
	report.ZoneBytes = fleet.SumZoneBytes(hosts, incomplete)
	a.addKept(r, report)
	return admin.WriteJSON(w, http.StatusOK, Fleet{*report, alone})
}

// askFleet returns the answers of all members and of this node, and with q.Lost the lost hosts too.
func (a *API) askFleet(ctx context.Context, members []topology.Member, q fleet.Question) []fleet.Host {
	self := fleet.Host{PeerID: a.Host.ID().String(), Answer: a.FleetAnswer(ctx, q)}
	var own sync.WaitGroup
	own.Go(func() { self.Trouble = append(self.Trouble, a.TroubleSeenByPeers(ctx)...) })
	hosts := fleet.Ask(ctx, a.Host, members, q, a.Reach.Closed)
	own.Wait()
	fleet.NameClosed(&self, hosts)
	hosts = append(hosts, self)
	if q.Lost {
		hosts = a.Watch.AddLost(ctx, hosts)
	}
	return hosts
}

// blobsToFind asks the registry which layers an image has, and returns their names in the stores of
// hosts. Without the token it does so only for images that everybody may know.
func (a *API) blobsToFind(r *http.Request, name string) (*fleet.Image, []digest.Digest, error) {
	request, err := a.preheatRequest(preheatBody{Image: name, Platforms: r.URL.Query()["platform"]})
	if err != nil {
		return nil, nil, preheatError(err)
	}
	needsToken := admin.Errorf(http.StatusForbidden, "this node does not know that everybody may see this image: ask with the admin token (sudo)")
	if !a.namesFor(r)(request.Image.String()) {
		return nil, nil, needsToken
	}
	ctx, cancel := context.WithTimeout(r.Context(), pinTimeout)
	defer cancel()
	c, err := a.Preheat.ResolveImage(ctx, request) // most hosts that run an image lack its attestations
	if err != nil {
		return nil, nil, preheatError(err)
	}
	if c.Private && !admin.Trusted(r) { // the node has used its own credentials
		return nil, nil, needsToken
	}
	image := &fleet.Image{Name: request.Image.String(), Blobs: len(c.Layers)}
	for _, l := range c.Layers {
		image.Bytes += max(0, l.Size)
		image.Layers = append(image.Layers, fleet.Layer{Digest: l.Digest.String(), Size: max(0, l.Size)})
	}
	blobs, err := backend.StoreNames(request.Image.Ref, preheat.Contents{Layers: c.Layers, Private: c.Private})
	return image, blobs, err
}
