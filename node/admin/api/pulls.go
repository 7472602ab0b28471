package api

import (
	"net/http"
	"strings"
	"time"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/mirror/files"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/catalog"
	"github.com/meshd-project/meshd/node/admin/history"
)

// Pulls is the response of /v1/pulls: the blobs that are arriving, and the traffic of the last
// hour.
type Pulls struct {
	Pulls []Pull `json:"pulls"` // the oldest first
	// History has the steps of StepSeconds in which there was traffic, the oldest first.
	History     []history.Step `json:"history"`
	StepSeconds float64        `json:"history_step_seconds"`
	Trouble     string         `json:"trouble"`          // see History
	Bypass      string         `json:"bypass,omitempty"` // see History
}

// Pull is a blob that is arriving.
type Pull struct {
	exchange.Pull
	// Image is the image that the blob belongs to, or its repository while the tag is not known. It
	// is "" if that is not known, or if the client may not know it.
	Image string  `json:"image,omitempty"`
	URL   string  `json:"url,omitempty"` // of a plain file, if the client may know it
	Share float64 `json:"share"`         // of the blob that has arrived, from 0 to 1
	Rate  int64   `json:"rate"`          // bytes a second, in the last seconds
	// Map has a letter for each piece of the blob, which says where it came from: d for disk, z
	// for peers of this node's zone, o for those of other zones, r for the registry. A missing
	// piece is a dot.
	Map string `json:"map"`
}

func (a *API) getPulls(w http.ResponseWriter, r *http.Request) error {
	now := time.Now()
	out := Pulls{Pulls: []Pull{}, History: a.History.Steps(now), StepSeconds: history.StepLength.Seconds(), Trouble: a.Pulled.Trouble(now)}
	out.Bypass = a.Pulled.BypassTrouble(now)
	arriving := a.Exchange.Status().Pulls
	if len(arriving) == 0 {
		return admin.WriteJSON(w, http.StatusOK, out)
	}
	trusted := admin.Trusted(r)
	names := a.names(trusted)
	for _, p := range arriving {
		listed := Pull{
			Pull: p, Image: a.imageOf(p, names, trusted), URL: names.Files[p.Name], Share: share(p), Rate: a.History.Rate(p, now), Map: p.Map,
		}
		if !trusted && !isPublicPull(p, listed.Image) {
			listed.Digest = ""
		}
		out.Pulls = append(out.Pulls, listed)
	}
	return admin.WriteJSON(w, http.StatusOK, out)
}

// imageOf returns the image that an arriving blob belongs to, or its repository if the tag is not
// known. Clients that are not trusted learn no more names than /v1/cache shows them.
func (a *API) imageOf(p exchange.Pull, names catalog.Names, trusted bool) string {
	if p.Origin.Zero() || files.IsRegistry(p.Origin.Registry) {
		return catalog.Owner(a.Store, withBlobs(names.Roots), p.Name)
	}
	repository := p.Origin.Registry + "/" + p.Origin.Repository
	var of []catalog.Root
	shown := trusted
	for _, root := range append(names.Roots, names.Spare...) {
		if rest, ok := strings.CutPrefix(root.Name, repository); ok && (rest == "" || rest[0] == ':' || rest[0] == '@') {
			of, shown = append(of, root), true
		}
	}
	if image := catalog.Owner(a.Store, of, p.Name); image != "" {
		return image
	}
	for _, r := range names.Repositories {
		shown = shown || r == repository
	}
	if !shown {
		return ""
	}
	return repository
}

// withBlobs returns the roots that list their blobs, so that no manifest has to be read for them.
func withBlobs(roots []catalog.Root) []catalog.Root {
	var out []catalog.Root
	for _, r := range roots {
		if len(r.Blobs) > 0 {
			r.Manifest = ""
			out = append(out, r)
		}
	}
	return out
}

// share returns how much of a blob has arrived. A blob that is only streamed is never on disk as a
// whole, so for such a blob share counts the received bytes.
func share(p exchange.Pull) float64 {
	if p.Size <= 0 {
		return 0
	}
	have := p.Have
	if p.Streamed {
		have = p.BytesIn.Zone + p.BytesIn.OtherZone + p.BytesIn.Origin
	}
	return min(1, float64(have)/float64(p.Size))
}
