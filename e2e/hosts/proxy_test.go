//go:build linux

package hosts

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"testing"
)

const (
	proxyURL = "http://proxy.test:3128"
	noProxy  = "localhost,127.0.0.1"
)

var proxyEnv = []string{"HTTP_PROXY=" + proxyURL, "HTTPS_PROXY=" + proxyURL, "NO_PROXY=" + noProxy}

// startProxy starts the company's forward proxy.
func startProxy(t *testing.T) {
	forward := &httputil.ReverseProxy{
		Rewrite: func(*httputil.ProxyRequest) {}, Transport: &http.Transport{DialContext: dialSite}, ErrorLog: silent,
	}
	serve(t, gatewayIP+":3128", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodConnect {
			tunnel(w, req)
			return
		}
		forward.ServeHTTP(w, req)
	}))
}

// dialSite connects to one of the site's names, and to nothing else.
func dialSite(ctx context.Context, network, addr string) (net.Conn, error) {
	name, port, _ := net.SplitHostPort(addr)
	ip, known := addresses[name]
	if !known {
		return nil, fmt.Errorf("unknown server %s", addr)
	}
	return new(net.Dialer).DialContext(ctx, network, ip+":"+port)
}

func tunnel(w http.ResponseWriter, req *http.Request) {
	server, err := dialSite(req.Context(), "tcp", req.Host)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer server.Close()
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() {
		defer client.Close()
		_, _ = io.Copy(client, server)
	}()
	_, _ = io.Copy(server, buffered)
}
