package mirror

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// timedRecorder notes when the header is written.
type timedRecorder struct {
	*httptest.ResponseRecorder
	headerAt time.Time
}

func (r *timedRecorder) WriteHeader(status int) {
	r.headerAt = time.Now()
	r.ResponseRecorder.WriteHeader(status)
}

func TestContainerdGetsTheHeaderOfALateBlobInTime(t *testing.T) {
	const late = 100 * time.Second
	for name, row := range map[string]struct {
		agent, ranges string
		meshFails     bool
		status, first int
		header        time.Duration
	}{
		"whole":             {agent: "containerd/2.4", status: 200, header: headerTimeout},
		"resumed":           {agent: "docker/29 containerd-client/2.4", ranges: "bytes=1000-", status: 206, first: 1000, header: headerTimeout},
		"from the registry": {agent: "containerd/2.4", meshFails: true, status: 200, header: headerTimeout},
		"another client":    {agent: "skopeo/1", status: 200, header: late},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, d, b, _ := newBlobWorld(t, Config{}, 1<<20)
				defer w.Close()
				began := time.Now()
				b.hold, b.expected = make(chan struct{}), began.Add(2*late)
				if row.meshFails {
					w.direct.add(b.data)
				} else {
					time.AfterFunc(late, func() { close(b.hold) })
				}
				rec, req := &timedRecorder{ResponseRecorder: httptest.NewRecorder()}, httptest.NewRequest("GET", appPath+"blobs/"+d.String(), nil)
				req.Header = http.Header{"User-Agent": {row.agent}, "Range": {row.ranges}}
				w.ServeHTTP(rec, req)
				if took := rec.headerAt.Sub(began); took != row.header || rec.Code != row.status || !bytes.Equal(rec.Body.Bytes(), b.data[row.first:]) {
					t.Errorf("status %d after %v, with %d bytes", rec.Code, took, rec.Body.Len())
				}
			})
		})
	}
}

func TestRepeatedRequestGetsTheErrorThatCameAfterTheHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, _, b, target := newBlobWorld(t, Config{}, 1000)
		defer w.Close()
		b.openHang, b.expected = true, time.Now().Add(time.Minute)
		func() {
			defer func() {
				if recover() != http.ErrAbortHandler {
					t.Error("the connection is not cut")
				}
			}()
			w.do("GET", target, "User-Agent", "containerd/2.4")
		}()
		b.openHang = false
		wantStatus(t, w.do("GET", target, "User-Agent", "containerd/2.4"), http.StatusGatewayTimeout)
		time.Sleep(lateErrorTTL)
		wantStatus(t, w.do("GET", target, "User-Agent", "containerd/2.4"), http.StatusOK)
	})
}
