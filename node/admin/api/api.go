package api

import (
	"context"
	"net/http"
	"slices"
	"time"

	logging "github.com/ipfs/go-log/v2"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/singleflight"

	"github.com/meshd-project/meshd/dht"
	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/exchange/pace"
	"github.com/meshd-project/meshd/mirror"
	"github.com/meshd-project/meshd/mirror/files"
	"github.com/meshd-project/meshd/mirror/gateway"
	"github.com/meshd-project/meshd/mirror/names/tags"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/clientmetrics"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/node/admin/evidence"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/admin/history"
	"github.com/meshd-project/meshd/node/backend"
	"github.com/meshd-project/meshd/node/mesh/p2p"
	"github.com/meshd-project/meshd/node/mesh/zonelimit"
	"github.com/meshd-project/meshd/seed/keep"
	"github.com/meshd-project/meshd/seed/notify"
	"github.com/meshd-project/meshd/seed/preheat"
)

var log = logging.Logger("meshd/api")

// API handles the requests to the admin API, using the parts of a running node. All
// exported fields must be set.
type API struct {
	*doctor.Node // parts that the checks of the node use too

	MeshKeys  *p2p.Keyring
	Gossip    *gossip.Gossip
	DHT       *dht.DHT
	History   *history.History
	Pulled    *history.Pulls
	Limits    *pace.Limits
	ZoneLimit *zonelimit.Limit
	Watch     *fleet.Watch
	Census    *fleet.Census
	Tags      *tags.Tags

	Mirror   *mirror.Mirror
	Clients  *clientmetrics.Metrics
	Files    *files.Files
	Content  *backend.Mesh
	Gateway  *gateway.Handler
	Preheat  *preheat.Manager
	Keeper   *keep.Keeper
	Notifier *notify.Notifier
	Evidence *evidence.Dir

	verdicts singleflight.Group // joins concurrent requests in verdict.go
}

// MonitoringRoutes returns the routes that reveal no names and change nothing.
func (a *API) MonitoringRoutes() []admin.Route {
	metrics := promhttp.HandlerFor(newMetrics(a), promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second})
	return []admin.Route{
		{Method: http.MethodGet, Path: "/healthz", Handle: admin.Probe("ok", func() error { return nil })},
		{Method: http.MethodGet, Path: "/readyz", Handle: admin.Probe("ready", a.Ready)},
		{Method: http.MethodGet, Path: "/metrics", Handle: admin.Plain(metrics)},
	}
}

// Routes returns all routes of the admin API.
func (a *API) Routes() []admin.Route {
	routes := slices.Concat(a.preheatRoutes(), a.keptRoutes(), a.pinRoutes(), a.cacheRoutes(), []admin.Route{
		{Method: http.MethodGet, Path: "/v1/status", Handle: a.getStatus},
		{Method: http.MethodGet, Path: "/v1/peers", Handle: a.getPeers},
		{Method: http.MethodGet, Path: "/v1/fleet", Handle: admin.OneAtATime(fleetWait, a.getFleet)},
		{Method: http.MethodPost, Path: "/v1/fleet/forget", Handle: admin.OneAtATime(fleetWait, a.postForget)},
		{Method: http.MethodGet, Path: "/v1/pulls", Handle: a.getPulls},
		{Method: http.MethodGet, Path: "/v1/pulls/past", Handle: a.getPastPulls},
		{Method: http.MethodGet, Path: "/v1/evidence", Handle: a.getEvidence},
		{Method: http.MethodGet, Path: "/v1/revoked", Handle: admin.Show(func(context.Context) any { return a.revoked() })},
		{Method: http.MethodPut, Path: "/v1/revoked", Handle: a.putRevoked},
		{Method: http.MethodGet, Path: "/v1/access", Handle: getAccess},
		{Method: http.MethodGet, Path: "/v1/invite", Handle: a.getInvite},
		{Method: http.MethodGet, Path: "/v1/doctor", Handle: admin.OneAtATime(0, a.getDoctor)},
		{Method: http.MethodGet, Path: "/v1/doctor/alone", Handle: a.getAlone},
		{Method: http.MethodPost, Path: "/v1/doctor/outage", Handle: admin.TrustedOnly(admin.OneAtATime(outageWait, a.postOutage))},
		{Method: http.MethodGet, Path: "/v1/doctor/host", Handle: admin.Show(a.hostSettings)},
		{Method: http.MethodPost, Path: "/v1/doctor/registry", Handle: admin.TrustedOnly(a.postRegistryProbe)},
		{Method: http.MethodGet, Path: "/v1/scrub", Handle: admin.Show(func(context.Context) any { return a.scrubStatus() })},
		{Method: http.MethodPut, Path: "/v1/scrub", Handle: a.putScrub},
		{Method: http.MethodGet, Path: "/v1/limits", Handle: admin.Show(a.limitsAnswer)},
		{Method: http.MethodPut, Path: "/v1/limits", Handle: a.putLimits},
		{Method: http.MethodPost, Path: "/v1/files", Handle: a.postFile},
		{Method: http.MethodGet, Path: profilesPath + "{profile}", Handle: admin.TrustedOnly(getProfile)},
	})
	return append(a.MonitoringRoutes(), a.withAdvice(routes)...)
}

// Access is the response of /v1/access: what the client may do with the token that it sends.
type Access struct {
	Change bool `json:"change"` // it may change things, and see the names of private images
}

func getAccess(w http.ResponseWriter, r *http.Request) error {
	return admin.WriteJSON(w, http.StatusOK, Access{Change: admin.Trusted(r)})
}

func (a *API) getEvidence(w http.ResponseWriter, r *http.Request) error {
	proofs := a.Evidence.List()
	if !admin.Trusted(r) {
		a.hideEvidence(proofs)
	}
	return admin.WriteJSON(w, http.StatusOK, proofs)
}

// FileRequest is the body of POST /v1/files.
type FileRequest struct {
	URL    string      `json:"url"`
	Header http.Header `json:"header,omitempty"` // to send to the file's server
	Filter []string    `json:"filter,omitempty"` // query parameters to ignore when comparing URLs, such as signatures
	Digest string      `json:"digest,omitempty"` // sha256:HEX
}

// postFile responds with the file at the URL that the body of the request names. It gets the file
// as the gateway does, but also from hosts that --gateway-allow does not list.
func (a *API) postFile(w http.ResponseWriter, r *http.Request) error {
	var q FileRequest
	if err := admin.Decode(r, &q); err != nil {
		return err
	}
	a.Gateway.Serve(w, r, gateway.Request{URL: q.URL, Header: q.Header, Filter: q.Filter, Digest: q.Digest})
	return nil
}
