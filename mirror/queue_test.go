package mirror

import (
	"bytes"
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// A client waits in the queue for as long as it can. The mesh then has all its time, so the wait causes
// neither a failover nor a read from the registry.
func TestTimeInTheQueueDoesNotCount(t *testing.T) {
	for name, row := range map[string]struct {
		agent, query string
		queued, mesh time.Duration
	}{
		"containerd": {agent: "containerd/2.4", query: "?ns=h.example", queued: 45 * time.Second, mesh: 19 * time.Second},
		"CRI-O":      {agent: "cri-o/1.31", queued: 3 * time.Second, mesh: 5 * time.Second},
		"any other":  {agent: "curl/8", queued: 10 * time.Second, mesh: 19 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, d, b, target := newBlobWorld(t, Config{}, 1000)
				defer w.Close()
				if row.query != "" {
					target = "/v2/team/app/blobs/" + d.String() + row.query
				}
				w.mesh.queued = time.Hour
				b.hold = make(chan struct{})
				time.AfterFunc(row.queued+row.mesh, func() { close(b.hold) })
				rec := w.do(http.MethodGet, target, "User-Agent", row.agent)
				if !bytes.Equal(rec.Body.Bytes(), b.data) || w.direct.opened() > 0 {
					t.Errorf("status %d with %d bytes, after %d reads from the registry", rec.Code, rec.Body.Len(), w.direct.opened())
				}
				if w.mesh.places != 0 {
					t.Errorf("%d places are still taken", w.mesh.places)
				}
			})
		})
	}
}

func TestQueuedClientsOfCRIOBeginInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, b, target := newBlobWorld(t, Config{}, 1000)
		defer w.Close()
		w.direct.add(b.data)
		w.mesh.queued = time.Hour
		b.openHang = true
		began := time.Now()
		rec := w.do(http.MethodGet, target, "User-Agent", "cri-o/1.31")
		if took := time.Since(began); took >= 10*time.Second || !bytes.Equal(rec.Body.Bytes(), b.data) {
			t.Errorf("%d bytes after %v", rec.Body.Len(), took)
		}
	})
}

func TestWaitInTheQueueEndsEarly(t *testing.T) {
	for name, row := range map[string]struct {
		authorization string
		event         func(w *world, hangUp func())
		took          time.Duration
		opened        int
	}{
		"the node stops":     {event: func(w *world, _ func()) { w.Drain() }, took: time.Second, opened: 1},
		"the node restarts":  {event: func(w *world, _ func()) { w.DrainForRestart() }, took: time.Second, opened: 1},
		"the client leaves":  {event: func(_ *world, hangUp func()) { hangUp() }, took: time.Second},
		"a registry's token": {authorization: "Bearer own", event: func(*world, func()) {}, opened: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, _, _, target := newBlobWorld(t, Config{}, 1000)
				defer w.Close()
				if row.authorization != "" {
					w.origin.repo("h.example", "team/app").login(row.authorization)
				}
				w.mesh.queued = time.Hour
				ctx, hangUp := context.WithCancel(t.Context())
				defer hangUp()
				defer time.AfterFunc(time.Second, func() { row.event(w, hangUp) }).Stop()
				began := time.Now()
				defer func() {
					if p := recover(); p != nil && p != http.ErrAbortHandler {
						panic(p)
					}
					if took := time.Since(began); took != row.took || w.mesh.opened() != row.opened {
						t.Errorf("the blob was opened %d times in %v", w.mesh.opened(), took)
					}
				}()
				w.doCtx(ctx, http.MethodGet, target, "Authorization", row.authorization)
			})
		})
	}
}
