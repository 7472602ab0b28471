//go:build linux

package runtimes

import (
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/meshd-project/meshd/e2e/harness"
	"github.com/meshd-project/meshd/internal/mirroraddr"
)

const defaultHosts = "/etc/containerd/certs.d/_default/hosts.toml"

// serveInstead listens on an address in the place of meshd, and counts the requests.
func (h *host) serveInstead(addr string) *atomic.Int64 {
	l, err := net.Listen("tcp", addr)
	harness.Must(h.t, err)
	requests := new(atomic.Int64)
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		http.NotFound(w, r)
	})}
	go server.Serve(l) //nolint:errcheck // it is closed
	h.t.Cleanup(func() { _ = server.Close() })
	return requests
}

// startNodeOfNobody starts a node without privileges.
func (h *host) startNodeOfNobody() *harness.Node {
	h.run("install", h.meshd, "/run/meshd-of-nobody")
	h.run("install", "-m", "644", hubCA, "/run/ca-of-nobody")
	h.run("install", "-d", "-o", "65534", "-m", "700", "/run/data-of-nobody")
	p := h.start("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups",
		"env", "SSL_CERT_FILE=/run/ca-of-nobody", "/run/meshd-of-nobody", "run", "--data-dir", "/run/data-of-nobody")
	n := &harness.Node{Host: "127.0.0.1", Process: p}
	n.WaitFor(h.t, "readiness", time.Minute, n.Ready)
	return n
}

func (h *host) wantMirror(addr string) {
	h.t.Helper()
	if text, err := os.ReadFile(defaultHosts); !strings.Contains(string(text), addr+`"`) {
		h.t.Fatalf("want the mirror %s, got %s, %v", addr, text, err)
	}
}

// doctor returns what that command prints, whether or not a check fails.
func (h *host) doctor() string { return h.run("sh", "-c", `"$0" doctor || true`, h.meshd) }

// A client that was set up at the plain port pulls through the node before and after the move.
// Then it no longer asks whoever takes the plain port of a stopped node.
func TestMovedClientLeavesThePlainPort(t *testing.T) {
	eachRuntime(t, func(h *host, r runtime) {
		node := h.startNode()
		r.setup("--mirror-addr", mirroraddr.Plain)
		h.pullThrough(node, r, h.pushImage("team/before"))
		if said := h.doctor(); !strings.Contains(said, "meshd setup move") {
			h.t.Errorf("doctor says:\n%s", said)
		}

		if said := h.runSetup("move", nil); strings.Contains(said, "reload docker") {
			r.(*docker).reload()
		}
		h.pullThrough(node, r, h.pushImage("team/moved"))
		if said := h.doctor(); strings.Contains(said, "meshd setup move") {
			h.t.Errorf("after the move, doctor says:\n%s", said)
		}

		h.stop(node.Process)
		requests := h.serveInstead(mirroraddr.Plain)
		r.pull(h.pushImage("team/direct"))
		if n := requests.Load(); n != 0 {
			h.t.Errorf("%d requests went to the plain port", n)
		}
	})
}

func TestSetupWritesThePortThatTheNodeHas(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		start func(*host) *harness.Node
		want  string
	}{
		"root's node":               {(*host).startNode, mirroraddr.Privileged},
		"a node without privileges": {(*host).startNodeOfNobody, mirroraddr.Plain},
		"the privileged port is taken": {func(h *host) *harness.Node {
			h.serveInstead(mirroraddr.Privileged)
			if _, err := harness.Run(h.meshd, "setup", "containerd"); err == nil || !strings.Contains(err.Error(), "taken by another program") {
				h.t.Errorf("setup without a node: %v", err)
			}
			return h.startNode()
		}, mirroraddr.Plain},
	} {
		t.Run(name, func(t *testing.T) {
			onHost(t, harness.Current, func(h *host) {
				c := startContainerd(h)
				node := row.start(h)
				c.setup("--data-dir", "/run/data-of-nobody")
				h.wantMirror(row.want)
				h.pullThrough(node, c, h.pushImage("team/mirrored"))
			})
		})
	}
}

func TestSetupIgnoresAnotherUsersNodeWhileTheHostsIsStopped(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		h.stop(h.startNode().Process)
		h.startNodeOfNobody()
		if _, err := harness.Run(h.meshd, "setup", "containerd"); err == nil || !strings.Contains(err.Error(), "nothing listens") {
			t.Errorf("setup: %v", err)
		}
		h.wantMirror(mirroraddr.Privileged)
	})
}

func TestDoctorWarnsOfAPasswordAtThePlainPort(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		h.startNode()
		for _, addr := range []string{mirroraddr.Privileged, mirroraddr.Plain} {
			resp, err := http.Get("http://ann:secret@" + addr + "/v2/token")
			harness.Must(t, err)
			resp.Body.Close()
			if said := h.doctor(); strings.Contains(said, "sent a password") != (addr == mirroraddr.Plain) {
				t.Errorf("after a password at %s, doctor says:\n%s", addr, said)
			}
		}
	})
}

func TestRoutesCommandPrintsNoLogin(t *testing.T) {
	onHost(t, harness.Current, func(h *host) {
		h.startNode()
		installPodman(h).setup()
		const login = "YW5uOnNlY3JldA=="
		h.run("mkdir", "-p", home+"/.docker", home+"/.config/containers")
		h.write(home+"/.docker/config.json", `{"auths": {"127.0.0.1:16/docker.io": {"auth": "`+login+`"}}}`)
		said := h.run(h.meshd, "setup", "routes", "--mirror-addr", mirroraddr.Privileged, "--family", "podman")
		if strings.Contains(said, login) || !strings.Contains(said, `"private":true`) {
			t.Errorf("it prints %s", said)
		}
	})
}
