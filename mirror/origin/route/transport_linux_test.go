package route

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/testkit"
)

func TestRequestLeavesAForgottenConnection(t *testing.T) {
	accepted := make(chan net.Conn, 16)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		accepted <- c
		return ctx
	}
	server.Start()
	defer server.Close()
	transport := NewTransport(new(net.Dialer).DialContext, nil, url.URL{})
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ask := func() {
		r, _ := http.NewRequestWithContext(ctx, http.MethodHead, server.URL, nil)
		resp, err := Send(transport, r, nil)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
	}
	ask()
	testkit.Forget(t, <-accepted)
	ask()
	if len(accepted) == 0 {
		t.Error("the forgotten connection has carried the request")
	}
}
