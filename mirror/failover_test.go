package mirror

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/content"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/mirror/origin"
)

// queuedBlobs is a mesh whose blobs wait for their turn until some time.
type queuedBlobs struct {
	content.Mesh
	until time.Time
}

func (q queuedBlobs) IsQueued(context.Context, oci.Ref) bool { return time.Now().Before(q.until) }

func TestClientOfAHangingBlobFailsOver(t *testing.T) {
	const (
		cut     = 0 // in place of a status
		timeout = http.StatusGatewayTimeout
		late    = 5 * time.Minute // when the blobs begin
		first   = failoverTimeout
	)
	type step struct {
		pause  time.Duration // before the request
		blob   int
		ranges string
		status int
		took   time.Duration
	}
	failedOver := []step{{status: cut, took: first}, {status: timeout}}
	for name, row := range map[string]struct {
		byName   bool
		settings []origin.Registry
		queued   time.Duration
		steps    []step
	}{
		"one layer":                  {steps: failedOver},
		"the next layer":             {steps: append(failedOver, step{blob: 1, status: timeout, took: minFailoverTimeout})},
		"a layer of a later pull":    {steps: append(failedOver, step{pause: first, blob: 1, status: cut, took: first})},
		"a later chunk is cut":       {steps: append(failedOver, step{blob: 1, ranges: "bytes=500-", status: cut, took: first})},
		"the repetition comes late":  {steps: []step{{status: cut, took: first}, {pause: time.Minute, status: timeout}}},
		"meshd is in the image name": {byName: true, steps: []step{{status: 200, took: late}}},
		"the layer is queued":        {queued: time.Hour, steps: []step{{status: 200, took: late}}},
		"it hangs after the queue":   {queued: time.Minute, steps: []step{{status: cut, took: time.Minute}}},
		"only meshd may reach the registry": {
			settings: []origin.Registry{{Host: "h.example", Proxy: "http://proxy.example"}},
			steps:    []step{{status: cut, took: lastFailoverTimeout}, {status: timeout}},
		},
		"the client has no other source": {steps: append(failedOver,
			step{status: cut, took: 2 * first}, step{status: timeout}, step{status: 200, took: late - 3*first})},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, Config{}, row.settings...)
				defer w.Close()
				w.Join(queuedBlobs{w.mesh, time.Now().Add(row.queued)})
				hold := make(chan struct{})
				defer time.AfterFunc(late, func() { close(hold) }).Stop()
				var targets []string
				for i := range 2 {
					d, b := w.mesh.add(randomBytes(1000 + i))
					w.origin.repo("h.example", "team/app").add(b.data)
					b.hold, b.expected = hold, time.Now().Add(time.Hour)
					target := "/v2/team/app/blobs/" + d.String() + "?ns=h.example"
					if row.byName {
						target = appPath + "blobs/" + d.String()
					}
					targets = append(targets, target)
				}
				get := func(s step) (status int) {
					defer func() {
						if p := recover(); p != nil && p != http.ErrAbortHandler {
							panic(p)
						}
					}()
					return w.do("GET", targets[s.blob], "User-Agent", "containerd/2.4", "Range", s.ranges).Code
				}
				for i, s := range row.steps {
					time.Sleep(s.pause)
					began := time.Now()
					if status := get(s); status != s.status || time.Since(began) != s.took {
						t.Fatalf("request %d: status %d after %v, want %d after %v", i, status, time.Since(began), s.status, s.took)
					}
				}
			})
		})
	}
}

func TestBlobThatHasBegunCausesNoFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, d, b, _ := newBlobWorld(t, Config{}, 1<<20)
		defer w.Close()
		b.hangAt, b.expected = 1000, time.Now().Add(2*failoverTimeout)
		w.direct.add(b.data)
		if rec := w.do("GET", "/v2/team/app/blobs/"+d.String()+"?ns=h.example"); rec.Body.Len() != len(b.data) {
			t.Errorf("status %d with %d bytes", rec.Code, rec.Body.Len())
		}
	})
}

// vouchingPeers is a mesh whose trusted node has pinned a private manifest.
type vouchingPeers struct {
	*fakePeers
	manifest digest.Digest
}

func (p vouchingPeers) Ask(context.Context, names.Question) []names.Report {
	version := names.NewResolution(names.Target{Digest: p.manifest}, time.Now(), false)
	return []names.Report{{Resolution: version, Vouched: true, Pinned: true, Private: true}}
}

func TestClientWaitsForTheMeshInAnOutage(t *testing.T) {
	for name, row := range map[string]struct {
		vouched bool
		late    time.Duration
	}{
		"the node knows the image": {late: 2 * failoverTimeout},
		"a trusted node vouches":   {vouched: true, late: lastFailoverTimeout + time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, p := withPeers(t, Config{Vouch: []string{"h.example/team/*"}})
				defer w.Close()
				img := w.addImage(w.origin.repo("h.example", "team/app"), "latest", 1000)
				p.held[img.manifest] = img.data
				if row.vouched {
					p.private = true
					w.names.Join(names.Mesh{Disk: w.docs, Content: p, Witnesses: vouchingPeers{p, img.manifest}})
				} else {
					wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)
				}
				time.Sleep(time.Hour)
				w.origin.down = errNoRoute
				wantStatus(t, w.do("GET", appPath+"manifests/latest"), 200)

				layer := w.mesh.blobs[img.layer]
				layer.hold = make(chan struct{})
				layer.expected = time.Now().Add(time.Hour)
				defer time.AfterFunc(row.late, func() { close(layer.hold) }).Stop()
				rec := w.do("GET", "/v2/team/app/blobs/"+img.layer.String()+"?ns=h.example")
				if rec.Body.Len() != len(img.layerData) {
					t.Errorf("status %d with %d bytes", rec.Code, rec.Body.Len())
				}
			})
		})
	}
}
