package node

import (
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/random"

	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/mirror/origin/origintest"
	"github.com/meshd-project/meshd/node/admin/client"
	"github.com/meshd-project/meshd/node/admin/fleet"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

// Any host tells how all others are, and which have an image.
func TestFleetFromAnyHost(t *testing.T) {
	t.Parallel()
	reg := origintest.Start(t)
	key := newKey(t)
	configIn := func(zone string, bootstrap ...string) config.Config {
		c := testConfig(t, key)
		c.Zone, c.Version, c.P2P.Bootstrap, c.Origin.Registries = zone, "v-"+zone, bootstrap, []origin.Registry{{Host: "registry.test", URL: reg.URL}}
		return c
	}
	a := launch(t, configIn("east"), nil)
	b := launch(t, configIn("west", a.peerAddr(t)), nil)
	img, err := random.Image(2<<20, 1)
	if err != nil {
		t.Fatal(err)
	}
	reg.PushImage(t, "team/app", "v1", img)
	m, err := img.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"manifests/v1", "blobs/" + m.Layers[0].Digest.String(), "blobs/" + m.Config.Digest.String()} {
		if code, body := get(t, b.mirrorURL("/v2/team/app/"+path+"?ns=registry.test")); code != http.StatusOK {
			t.Fatalf("%s: status %d: %s", path, code, body)
		}
	}
	if code, body := get(t, a.adminURL("/v1/fleet?image=registry.test/team/other:v1")); code != http.StatusForbidden {
		t.Errorf("without the token, an image unknown here: status %d: %s", code, body)
	}
	c, err := client.New(client.Config{Addr: a.listeners.admin.Addr().String(), OwnToken: a.path(config.AdminTokenFile)})
	if err != nil {
		t.Fatal(err)
	}
	ask := func(query string) (r fleet.Report) {
		t.Helper()
		text, err := c.Get(t.Context(), "/v1/fleet"+query)
		if err == nil {
			err = json.Unmarshal(text, &r)
		}
		if err != nil || r.Answered != 2 || len(r.Hosts) != 2 || len(r.Zones) != 2 {
			t.Fatalf("%v: %+v", err, r)
		}
		return r
	}
	hostname, _ := os.Hostname()
	eventually(t, "the bytes that the other host pulled", func() bool {
		r := ask("")
		return r.Day.Pulled > 1<<20 && r.Versions[1].Name == "v-west" && r.Hosts[1].Host == hostname && r.Hosts[1].Day.Pulled == r.Day.Pulled
	})
	// A client gets the last byte of a blob before the store has committed it.
	eventually(t, "the end of the pulls", func() bool { return len(b.blobs.exchange.Status().Pulls) == 0 })
	if r := ask("?image=registry.test/team/app:v1"); r.Image.Complete != 1 || r.Hosts[1].Image.Bytes < 2<<20 || r.Hosts[0].Image.Bytes != 0 {
		t.Errorf("image: %+v, hosts %+v", r.Image, r.Hosts)
	}
	r := ask("?image=registry.test/team/app:v1&traffic=true")
	if tr := r.Hosts[1].Traffic; tr == nil || len(tr.Steps) == 0 || r.Image.Layers[0].Size != m.Layers[0].Size {
		t.Errorf("for a plan: image %+v, traffic %+v", r.Image, tr)
	}
}

func TestFleetAsksHostsThatOnlyTheirZoneKnows(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	var west []*testNode
	start := func(zone string, before func(*node)) *testNode {
		c := testConfig(t, key)
		c.Zone = zone
		for _, n := range west {
			c.P2P.Bootstrap = append(c.P2P.Bootstrap, n.peerAddr(t))
		}
		return launch(t, c, before)
	}
	for range 5 {
		west = append(west, start("west", nil))
	}
	east := start("east", func(n *node) {
		n.api.Census.Hosts = func() []topology.Member {
			return slices.DeleteFunc(n.mesh.topology.Hosts(), func(m topology.Member) bool { return m.ID == west[0].mesh.host.ID() })
		}
	})
	eventually(t, "six hosts without trouble", func() bool {
		var r fleet.Report
		_, body := get(t, east.adminURL("/v1/fleet"))
		return json.Unmarshal(body, &r) == nil && r.Answered == 6 && len(r.IncompleteZones) == 0 && !r.Hosts[0].Troubled()
	})
}
