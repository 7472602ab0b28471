package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/config"
)

func TestStartFailsIfAnAddressIsInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	taken := l.Addr().String()
	_, port, _ := net.SplitHostPort(taken)
	for flag, edit := range map[string]func(*config.Config){
		"--mirror-addr": func(c *config.Config) { c.Mirror.Addr = taken },
		"--admin-addr":  func(c *config.Config) { c.Admin.Addr = taken },
		"--data-addr":   func(c *config.Config) { c.Exchange.DataAddr = taken },
		"--p2p-addr":    func(c *config.Config) { c.P2P.Addrs = []string{"/ip4/127.0.0.1/tcp/" + port} },
	} {
		c := testConfig(t, "")
		edit(&c)
		err := Run(t.Context(), c)
		if err == nil || !strings.Contains(err.Error(), flag) || !strings.Contains(err.Error(), port) {
			t.Errorf("%s: got %v", flag, err)
		}
		if err := CheckConfig(c); err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s: the check says %v", flag, err)
		}
	}
}

func TestStartFailsIfTheDataDirIsInUse(t *testing.T) {
	c := testConfig(t, "")
	launch(t, c, nil)
	if err := Run(t.Context(), c); err == nil {
		t.Error("two nodes run in one data dir")
	}
}

func TestNodeStopsIfAPartFails(t *testing.T) {
	n, err := build(context.Background(), testConfig(t, ""))
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- n.runOnce(context.Background()) }()
	eventually(t, "the node to be ready", func() bool { return n.readiness.check() == nil })
	n.listeners.mirror.Close()
	select {
	case err := <-done:
		if err == nil || !strings.Contains(err.Error(), "mirror") {
			t.Errorf("got %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the node goes on although its mirror has failed")
	}
}

func TestStopFinishesRunningPulls(t *testing.T) {
	reg := origintest.Start(t)
	path, data := pushRandom(t, reg, 5<<20, 2)
	release := make(chan struct{})
	reg.Intercept(origintest.Blobs, origintest.Hold(release))
	c := testConfig(t, "")
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	c.DrainTimeout = time.Minute
	n := launch(t, c, nil)
	type answer struct {
		data []byte
		err  error
	}
	got := make(chan answer, 1)
	go func() {
		resp, err := http.Get(n.mirrorURL(path))
		if err != nil {
			got <- answer{nil, err}
			return
		}
		defer resp.Body.Close()
		data, err := io.ReadAll(resp.Body)
		got <- answer{data, err}
	}()
	eventually(t, "the pull to start", func() bool { return reg.Sent(origintest.Blobs).Bytes > 0 })
	stopped := make(chan struct{})
	go func() { n.stop(); close(stopped) }()
	eventually(t, "the node to be not ready", func() bool { return n.readiness.check() != nil })
	if code, body := get(t, n.adminURL("/readyz")); code != 503 || !strings.Contains(string(body), "stopping") {
		t.Errorf("readyz %d %s", code, body)
	}
	eventually(t, "new pulls to be refused", func() bool {
		code, _ := get(t, n.mirrorURL("/v2/"))
		return code == http.StatusServiceUnavailable
	})
	eventually(t, "peer.addr to be removed", func() bool {
		_, err := os.Stat(filepath.Join(c.DataDir, config.PeerAddrFile))
		return errors.Is(err, os.ErrNotExist)
	})
	close(release)
	if a := <-got; a.err != nil || !bytes.Equal(a.data, data) {
		t.Errorf("the running pull got %d bytes, %v", len(a.data), a.err)
	}
	<-stopped
}
