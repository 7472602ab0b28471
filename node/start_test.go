package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/file"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin/catalog"
	"github.com/meshd-project/meshd/node/config"
)

// blockStore makes the store of a node that has not started wait while it opens, until finish is called.
func blockStore(t *testing.T, c config.Config) (finish func()) {
	t.Helper()
	blobs := filepath.Join(c.DataDir, config.BlobDir)
	if err := os.Mkdir(blobs, 0o700); err != nil {
		t.Fatal(err)
	}
	pins := filepath.Join(blobs, "pins") // the store waits until somebody writes to this pipe
	if err := syscall.Mkfifo(pins, 0o600); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := os.WriteFile(pins, []byte(`{"pins":[]}`), 0o600); err != nil {
			t.Error(err)
		}
	}
}

// While the store is still opening, pulls go to the registry, models and files come from their own
// servers, and /healthz answers.
func TestSlowStartPassesPullsToTheRegistry(t *testing.T) {
	next := listenAsSystemd(t)
	reg := origintest.Start(t)
	path, data := pushRandom(t, reg, 1<<20, 5)
	c := testConfig(t, "")
	h, commit, files := newHub(t)
	site := newFileSite(t, 1<<20)
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}, {Host: oci.ModelHub, URL: h.URL}}
	c.Files.Gateway = []file.Host{site.host(t)}
	finishStore := blockStore(t, c)
	p := newProcess(c)
	mirror, admin := p.listenFor(t, "mirror-addr"), p.listenFor(t, "admin-addr")
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		n, err := openParts(context.Background(), p)
		if err == nil {
			err = n.run(ctx)
		}
		done <- err
	}()

	if code, body := get(t, admin+"/healthz"); code != http.StatusOK {
		t.Errorf("/healthz: %d %s", code, body)
	}
	if code, body := get(t, admin+"/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(string(body), "starting") {
		t.Errorf("/readyz: %d %s", code, body)
	}
	if code, got := get(t, mirror+path); code != http.StatusOK || !bytes.Equal(got, data) {
		t.Errorf("pull: %d, %d bytes", code, len(got))
	}
	for name, content := range files { // by the redirects of the hub
		if code, got := get(t, mirror+"/hf/Org/Model/resolve/main/"+name); code != http.StatusOK || !bytes.Equal(got, content) {
			t.Errorf("%s of a model: %d, %d bytes", name, code, len(got))
		}
	}
	if code, got := get(t, mirror+"/hf/api/models/Org/Model"); code != http.StatusOK || !bytes.Contains(got, []byte(commit)) {
		t.Errorf("model: %d, %s", code, got)
	}
	if code, got := get(t, mirror+"/mesh/"+site.URL+"/a.tar"); code != http.StatusOK || !bytes.Equal(got, site.data) {
		t.Errorf("file: %d, %d bytes", code, len(got))
	}
	if got := next(); got != "READY=1" { // docker may start
		t.Errorf("systemd got %q", got)
	}
	finishStore()
	eventually(t, "the node to be ready", func() bool { code, _ := get(t, admin+"/readyz"); return code == http.StatusOK })
	if code, got := get(t, mirror+path); code != http.StatusOK || !bytes.Equal(got, data) {
		t.Errorf("pull of the complete node: %d, %d bytes", code, len(got))
	}
	eventually(t, "the complete node to store the blob", func() bool {
		token, _ := os.ReadFile(filepath.Join(c.DataDir, "admin.token"))
		code, body := fetchURL(t, admin+"/v1/cache", "Authorization", "Bearer "+strings.TrimSpace(string(token)))
		var c catalog.Catalog
		return code == http.StatusOK && json.Unmarshal(body, &c) == nil &&
			slices.ContainsFunc(c.Blobs, func(b catalog.Blob) bool { return b.Digest == digest.FromBytes(data) && b.Complete })
	})
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// A node that is stopped while its store is opening does not wait for the store, but for the pull that
// a client has begun.
func TestStopDuringSlowStart(t *testing.T) {
	reg := origintest.Start(t)
	path, data := pushRandom(t, reg, 1<<20, 5)
	release := make(chan struct{})
	reg.Intercept(origintest.Blobs, origintest.Hold(release))
	c := testConfig(t, "")
	c.DrainTimeout = time.Minute
	c.Origin.Registries = []origin.Registry{{Host: "registry.test", URL: reg.URL}}
	finishStore := blockStore(t, c)
	p := newProcess(c)
	mirror, admin := p.listenFor(t, "mirror-addr"), p.listenFor(t, "admin-addr")
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	done := make(chan error, 1)
	go func() {
		_, err := openParts(ctx, p)
		done <- err
	}()
	pulled := make(chan []byte, 1)
	go func() {
		var got []byte
		resp, err := http.Get(mirror + path)
		if err == nil {
			got, err = io.ReadAll(resp.Body)
			resp.Body.Close()
		}
		if err != nil {
			t.Error(err)
		}
		pulled <- got
	}()
	eventually(t, "the pull to reach the registry", func() bool { return reg.Sent(origintest.Blobs).Gets > 0 })

	stop()
	eventually(t, "the node to be stopping", func() bool {
		_, body := get(t, admin+"/readyz")
		return strings.Contains(string(body), "stopping")
	})
	close(release)
	if got := <-pulled; !bytes.Equal(got, data) {
		t.Errorf("pull: %d bytes", len(got))
	}
	if err := <-done; !errors.Is(err, errStopped) {
		t.Errorf("got %v", err)
	}
	finishStore()
	eventually(t, "the parts to close", func() bool {
		conn, err := net.Dial("tcp", strings.TrimPrefix(admin, "http://"))
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
}
