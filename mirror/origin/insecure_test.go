package origin

import (
	"cmp"
	"crypto/tls"
	"net/http"
	"net/http/httptrace"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/internal/sleep"
)

// twoPorts is a server with and without TLS.
type twoPorts struct {
	silence     time.Duration // dials for TLS that begin within this time hang
	handshake   time.Duration
	tlsErr      error
	plainStatus int // default 200
	began       time.Time
}

func (s twoPorts) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx := r.Context()
	if r.URL.Scheme == "http" {
		return &http.Response{StatusCode: cmp.Or(s.plainStatus, http.StatusOK), Body: http.NoBody}, nil
	}
	if time.Since(s.began) < s.silence {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	httptrace.ContextClientTrace(ctx).ConnectDone("tcp", "", nil)
	sleep.For(ctx, s.handshake)
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, s.tlsErr
}

func TestPlainHTTPIsTheLastResort(t *testing.T) {
	for name, tt := range map[string]struct {
		server twoPorts
		want   protocol
	}{
		"no TLS":              {twoPorts{tlsErr: syscall.ECONNRESET}, plainHTTP},
		"silent port":         {twoPorts{silence: time.Hour}, plainHTTP},
		"lost packets":        {twoPorts{silence: time.Second}, checkedTLS},
		"slow handshake":      {twoPorts{handshake: 3 * time.Second}, checkedTLS},
		"refused certificate": {twoPorts{tlsErr: &tls.CertificateVerificationError{}}, noProtocol},
		"another web server":  {twoPorts{tlsErr: syscall.ECONNRESET, plainStatus: http.StatusNotFound}, noProtocol},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tt.server.began = time.Now()
				c, err := New(Config{Transport: tt.server, HostAccess: func(_, _ string) hostmirrors.Access {
					return hostmirrors.Access{HTTP: true}
				}})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				ep, _ := c.endpoint("reg.test")
				if got := c.withHostAccess(ep).insecure.probe(t.Context()); got != tt.want {
					t.Errorf("got protocol %d, want %d", got, tt.want)
				}
			})
		})
	}
}
