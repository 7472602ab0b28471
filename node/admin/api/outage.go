package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
	"github.com/meshd-project/meshd/internal/fetch"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/node/admin"
	"github.com/meshd-project/meshd/node/admin/doctor"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/backend"
	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/seed/preheat"
)

const (
	outageTimeout = 25 * time.Second // for one image; the server ends a response after 30 s
	outageWait    = 4 * time.Second  // for an earlier check
	maxListed     = 3                // hosts or digests in a sentence
	thisHost      = "this host"
)

// OutageRequest is the body of POST /v1/doctor/outage.
type OutageRequest struct {
	Image         string `json:"image"`
	Platform      string `json:"platform,omitempty"`      // default: the node's own
	Authorization string `json:"authorization,omitempty"` // the client's header for the registry
}

// OutageCheck says whether this host could pull an image if its registry were unavailable now.
type OutageCheck struct {
	doctor.Check // What is the image

	Digest   digest.Digest `json:"digest,omitempty"`
	NamedBy  string        `json:"named_by,omitempty"` // the trusted node that answers for the registry
	From     []string      `json:"from,omitempty"`     // hosts that have blobs of the image
	Until    time.Time     `json:"until,omitzero"`     // until when the registry's last response may be used
	Missing  []string      `json:"missing,omitempty"`  // a tag, or digests
	Attested bool          `json:"attested,omitempty"` // the image has attestations
	// AttestationsMissing means that only clients which pull no attestations would get the image.
	// The level is a warning then, because the node does not know which clients the host has.
	AttestationsMissing bool `json:"attestations_missing,omitempty"`
}

func (a *API) postOutage(w http.ResponseWriter, r *http.Request) error {
	var q OutageRequest
	if err := admin.Decode(r, &q); err != nil {
		return err
	}
	if strings.Contains(q.Image, "://") && !strings.HasPrefix(q.Image, oci.ModelScheme) {
		return admin.Errorf(http.StatusBadRequest, "only images and models can be checked, not files")
	}
	image, err := preheat.ParseImage(q.Image, a.Config.Mirror.DefaultRegistry)
	platforms := []string{cmp.Or(q.Platform, preheat.HostPlatform())}
	if err = cmp.Or(err, preheat.CheckPlatforms(platforms)); err != nil {
		return preheatError(err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), outageTimeout)
	defer cancel()
	p := outagePull{api: a, image: image, outage: a.Mirror.Names().NewOutageCheck(names.Caller{Ref: image.Ref, Auth: a.Mirror.Unseal(q.Authorization)})}
	defer p.outage.Close()
	p.run(ctx, platforms)
	p.Check = a.Reword(p.Check)
	return admin.WriteJSON(w, http.StatusOK, p.OutageCheck)
}

// outagePull takes the steps of a pull in an outage, but only looks for the layers instead of
// fetching them.
type outagePull struct {
	OutageCheck
	api    *API
	image  preheat.Image
	outage *names.OutageCheck
}

// adviceLogin is the advice for an image that may be private.
const adviceLogin = "a private image needs --credentials and an earlier pull with them from its repository on this host, or the setting share-grants or vouch"

// run fills in the check.
func (p *outagePull) run(ctx context.Context, platforms []string) {
	p.Level, p.What = doctor.Fail, p.image.String()
	contents, err := preheat.ContentsOf(ctx, p.image, platforms, p)
	if err != nil {
		p.Found = err.Error()
		if len(p.Missing) > 0 {
			p.Do = p.api.preheatAdvice(p.image.Ref) + "; " + adviceLogin
		}
		return
	}
	p.Digest, p.Missing = contents.Digest, nil
	p.Attested = len(contents.Attested.Attestations) > 0 || contents.Attested.Err != nil
	layers := contents.ImageLayers()
	if p.Found, p.Do = p.findBlobs(ctx, layers); p.Found != "" {
		return
	}
	var problem string
	if err := contents.Attested.Err; err != nil {
		problem = err.Error()
	} else if len(contents.Layers) > len(layers) {
		problem, _ = p.findBlobs(ctx, contents.Layers[len(layers):])
	}
	p.describeSuccess()
	if problem != "" {
		p.Level, p.AttestationsMissing, p.Do = doctor.Warn, true, p.api.preheatAdvice(p.image.Ref)
		p.Found += "; but not for Docker 29, which pulls attestations too: " + problem
	}
}

// findBlobs says why the client would not get some blobs, and what to do. Both are "" if it would.
func (p *outagePull) findBlobs(ctx context.Context, blobs []preheat.Layer) (problem, advice string) {
	elsewhere := p.allowedBlobs(ctx, blobs)
	if len(p.Missing) > 0 {
		return "the registry has not let this client read " + listSome(p.Missing), adviceLogin
	}
	if len(elsewhere) == 0 {
		return "", ""
	}
	members, incomplete := p.api.Census.Take(ctx)
	untold := p.findHolders(ctx, members, elsewhere)
	if len(p.Missing) == 0 {
		return "", ""
	}
	if slices.ContainsFunc(p.outage.Unconfirmed, p.isMissing) {
		return "the registry has not confirmed to this host that this client may read " + listSome(p.Missing), adviceLogin
	}
	problem = fmt.Sprintf("%d of %d blobs are on no host: %s", len(p.Missing), len(blobs), listSome(p.Missing))
	if untold > 0 {
		problem += fmt.Sprintf(" (hosts that did not answer: %d)", untold)
	}
	if len(incomplete) > 0 {
		problem += " (zones that may have further hosts: " + listSome(incomplete) + ")"
	}
	return problem, p.api.preheatAdvice(p.image.Ref)
}

func (p *outagePull) isMissing(d digest.Digest) bool { return slices.Contains(p.Missing, d.String()) }

// addHolders adds those hosts to From that are not there yet.
func (p *outagePull) addHolders(hosts ...string) {
	p.From = append(p.From, slices.DeleteFunc(hosts, func(h string) bool { return slices.Contains(p.From, h) })...)
}

// describeSuccess says from where and until when the image would come.
func (p *outagePull) describeSuccess() {
	p.Level, p.Until = doctor.OK, p.outage.Until.UTC().Truncate(time.Second)
	p.Found = fmt.Sprintf("%.19s from %s, ", p.Digest, cmp.Or(listSome(p.From), thisHost))
	if p.Until.IsZero() {
		p.Found += "while it is pinned or kept"
	} else {
		p.Found += "until " + p.Until.Format("2006-01-02 15:04 MST")
	}
	if id := p.outage.From; id != "" {
		p.NamedBy = cmp.Or(p.api.hostNames()[id], id)
		p.Found += ", according to the trusted node " + p.NamedBy
	}
}

// Manifest implements preheat.Reader.
func (p *outagePull) Manifest(ctx context.Context, i oci.Image, _ string) (preheat.Document, error) {
	doc, err := p.outage.Manifest(ctx, i)
	if err != nil {
		p.Missing = append(p.Missing, i.Reference())
	}
	return backend.PreheatDocument(doc), err
}

// Referrers implements preheat.Reader.
func (p *outagePull) Referrers(ctx context.Context, attestation oci.Image, _ string, _ bool) (preheat.Referrers, error) {
	l, err := p.outage.Referrers(ctx, attestation)
	return preheat.Referrers{Index: l.Data}, err
}

// allowedBlobs returns the blobs that a pull would look for on other hosts. It adds the blobs that
// the client would be refused to Missing.
func (p *outagePull) allowedBlobs(ctx context.Context, blobs []preheat.Layer) (elsewhere []fetch.Copy) {
	for _, b := range blobs {
		switch c, allowed := p.outage.Blob(ctx, b.Digest); {
		case !allowed:
			p.Missing = append(p.Missing, b.Digest.String())
		case p.api.has(c):
			p.addHolders(thisHost)
		default:
			elsewhere = append(elsewhere, c)
		}
	}
	return elsewhere
}

// findHolders adds the holders of blobs to From, and the blobs without one to Missing. It returns
// how many members have not told what they have.
func (p *outagePull) findHolders(ctx context.Context, members []topology.Member, blobs []fetch.Copy) int {
	holders, untold := fleet.Holders(ctx, p.api.Host, members, blobs)
	hosts, from := p.api.hostNames(), map[string]bool{}
	for _, c := range blobs {
		ids := holders[c]
		if d, _ := store.Content(c.Name); len(ids) == 0 {
			p.Missing = append(p.Missing, d.String())
		}
		for _, id := range ids {
			from[cmp.Or(hosts[id], id)] = true
		}
	}
	p.addHolders(slices.Sorted(maps.Keys(from))...)
	return untold
}

// has reports whether the store has all of a copy.
func (a *API) has(c fetch.Copy) bool {
	info, _ := a.Store.Stat(c.Name)
	return info.Complete && (info.Public || c.Private)
}

// hostNames returns the name and address of each other host, by peer id.
func (a *API) hostNames() map[string]string {
	names := make(map[string]string)
	for _, h := range a.Topology.Hosts() {
		name := cmp.Or(h.Agent.Host, h.ID.String())
		if ip, _, err := net.SplitHostPort(h.DataAddr); err == nil {
			name += " (" + ip + ")"
		}
		names[h.ID.String()] = name
	}
	return names
}

// listSome names the first few of a list.
func listSome(list []string) string {
	if len(list) <= maxListed {
		return strings.Join(list, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(list[:maxListed], ", "), len(list)-maxListed)
}
