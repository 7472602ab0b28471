package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/multiformats/go-multiaddr"

	"github.com/meshd-project/meshd/exchange"
	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/config"
	"github.com/meshd-project/meshd/node/mesh/topology"
	"github.com/meshd-project/meshd/node/mesh/zonesource"
	"github.com/meshd-project/meshd/seed/storage"
)

func TestMeshKeyCheck(t *testing.T) {
	c := config.Default()
	c.P2P.Bootstrap = []string{"mdns"}
	n := &Node{Config: &c}
	if got := n.checkMeshKey(); got.Level != Fail {
		t.Errorf("bootstrap without a key: %+v", got)
	}
	c.P2P.Bootstrap = nil
	if got := n.checkMeshKey(); got.Level != OK {
		t.Errorf("neither bootstrap nor key: %+v", got)
	}
	c.P2P.MeshKey = filepath.Join(t.TempDir(), "mesh.key")
	if got := n.checkMeshKey(); got.Level != Fail {
		t.Errorf("missing key file: %+v", got)
	}
	if err := os.WriteFile(c.P2P.MeshKey, []byte("not a key"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := n.checkMeshKey(); got.Level != Fail {
		t.Errorf("invalid key file: %+v", got)
	}
}

func TestFreeSpaceCheck(t *testing.T) {
	for _, row := range []struct {
		free, min int64
		want      Level
	}{
		{100 << 30, 1 << 30, OK}, {3 << 30, 1 << 30, Warn}, {1 << 30, 1 << 30, Fail}, {0, 1 << 30, Fail}, {2 << 20, 0, OK}, {150 << 30, 100 << 30, OK},
	} {
		if got := (disk{"/d", row.free, row.min, false}).check(); got.Level != row.want {
			t.Errorf("%d bytes free, minimum %d: %+v, want %s", row.free, row.min, got, row.want)
		}
	}
}

// What is said about the space and about the cache is never the opposite of each other.
func TestDiskAndCacheAgree(t *testing.T) {
	full := &exchange.Shortage{Why: "no space in store", Do: "make room"}
	broken := &exchange.Shortage{Why: "read-only file system", Do: "mount it for writing"}
	for _, row := range []struct {
		name    string
		d       disk
		notKept *exchange.Shortage
		want    string // the levels
		found   string // by the last check
	}{
		{"room", disk{"/d", 90 << 30, 1 << 30, true}, nil, "[ok ok]", "keeps what is pulled"},
		{"full, with old blobs", disk{"/d", 1 << 30, 1 << 30, true}, nil, "[warn ok]", "keeps what is pulled"},
		{"full", disk{"/d", 1 << 30, 1 << 30, false}, nil, "[fail]", "without storing"},
		{"full since a pull", disk{"/d", 1 << 30, 1 << 30, false}, full, "[fail]", "without storing"},
		{"broken", disk{"/d", 90 << 30, 1 << 30, true}, broken, "[ok fail]", "read-only"},
	} {
		got := diskChecks(row.d, row.notKept)
		var levels []Level
		for _, c := range got {
			levels = append(levels, c.Level)
		}
		if fmt.Sprint(levels) != row.want || !strings.Contains(got[len(got)-1].Found, row.found) {
			t.Errorf("%s: got %+v, want %s, %q", row.name, got, row.want, row.found)
		}
	}
}

func TestBucketChecks(t *testing.T) {
	for _, row := range []struct {
		name  string
		state storage.State
		want  Level
		do    string
	}{
		{"works", storage.State{Pending: 2}, OK, ""},
		{"credentials may not write", storage.State{Write: storage.Health{Problem: "forbidden"}}, Fail, "credentials"},
		{"does not answer", storage.State{Read: storage.Health{Problem: "unreachable"}}, Fail, "--seed-storage"},
	} {
		if got := bucketChecks(row.state); len(got) != 1 || got[0].Level != row.want || !strings.Contains(got[0].Do, row.do) {
			t.Errorf("%s: %+v", row.name, got)
		}
	}
}

func TestZoneChecks(t *testing.T) {
	far := []topology.Zone{
		{Name: "fra1", Measured: 2, Median: 80 * time.Millisecond}, {Name: "fra2", Measured: 2, Median: time.Millisecond},
	}
	for _, row := range []struct {
		name  string
		z     zonesource.Zone
		next  string
		zones []topology.Zone
		want  string // the levels
		found string
	}{
		{"configured zone", zonesource.Zone{Name: "fra2", Source: "flag"}, "", far, "[ok]", "fra2 (from: flag)"},
		{"wrong configured zone", zonesource.Zone{Name: "fra1", Source: "file"}, "", far, "[warn]", "80ms"},
		{"failed source", zonesource.Zone{Name: "fra1", Source: "inferred", Problem: "no file"}, "", nil, "[warn ok]", "inferred"},
		{"not inferred yet", zonesource.Zone{Name: "default", Source: "none"}, "", far, "[ok]", "not inferred yet"},
		{"not inferred yet, no members", zonesource.Zone{Name: "default", Source: "none"}, "", nil, "[ok]", "default"},
		{"about to change", zonesource.Zone{Name: "default", Source: "none"}, "fra2", far, "[ok]", "fra2 once"},
	} {
		t.Run(row.name, func(t *testing.T) {
			got := zoneChecks(row.z, row.next, row.zones)
			var levels []Level
			for _, c := range got {
				levels = append(levels, c.Level)
			}
			if fmt.Sprint(levels) != row.want || !strings.Contains(got[len(got)-1].Found, row.found) {
				t.Errorf("got %+v, want %s, %q", got, row.want, row.found)
			}
		})
	}
}

func TestSeedChecks(t *testing.T) {
	here, there := topology.Zone{Name: "fra1", Seeds: 1}, topology.Zone{Name: "fra2", Seeds: 2}
	for _, row := range []struct {
		name   string
		isSeed bool
		zones  []topology.Zone
		want   Level
	}{
		{"no seeds", false, nil, OK},
		{"seed in this zone", false, []topology.Zone{here, there}, OK},
		{"seeds in other zones only", false, []topology.Zone{there}, Warn},
		{"this node is a seed", true, []topology.Zone{there}, OK},
	} {
		if got := seedChecks("fra1", row.isSeed, row.zones)[0]; got.Level != row.want {
			t.Errorf("%s: %+v, want %s", row.name, got, row.want)
		}
	}
}

func TestRegistryCheck(t *testing.T) {
	unreachable := func(cause string) error {
		return &origin.Error{Err: fmt.Errorf("%w: %s", origin.ErrUnreachable, cause)}
	}
	for _, row := range []struct {
		err  error
		want Level
		do   string // in the remedy
	}{
		{nil, OK, ""},
		{&origin.Error{Err: oci.ErrUnauthorized}, OK, ""},
		{&origin.Error{Err: oci.ErrDenied}, OK, ""},
		{&origin.Error{Err: oci.ErrNotFound}, OK, ""},
		{&origin.Error{Err: oci.ErrThrottled}, Warn, "quota"},
		{&origin.Error{Err: origin.ErrTimeout}, Fail, "DNS"},
		{unreachable("tls: failed to verify certificate: x509: certificate signed by unknown authority"), Fail, "ca="},
		{unreachable("remote error: tls: certificate required"), Fail, "cert="},
		{&origin.Error{Err: origin.ErrInvalid}, Fail, "URL"},
		{&origin.Error{Err: origin.ErrRefused}, Fail, "URL"},
	} {
		if got := registryCheck("r", row.err); got.Level != row.want || !strings.Contains(got.Do, row.do) {
			t.Errorf("%v: %+v, want %s", row.err, got, row.want)
		}
	}
}

func TestUnreachableDefaultRegistry(t *testing.T) {
	bad, good := Check{Level: Fail, What: "registry docker.io", Do: "check DNS"}, Check{Level: OK, What: "registry own.example"}
	for _, row := range []struct {
		name   string
		checks []Check
		pulled bool
		want   Level
	}{
		{"the only one", []Check{bad}, false, Fail},
		{"the only one, but clients have pulled", []Check{bad}, true, Warn},
		{"another answers", []Check{bad, good}, false, Warn},
		{"no other answers", []Check{bad, bad}, false, Fail},
		{"it answers", []Check{good, bad}, true, OK},
	} {
		t.Run(row.name, func(t *testing.T) {
			if excuseDefault(row.checks, row.pulled); row.checks[0].Level != row.want || (row.want == OK) == strings.Contains(row.checks[0].Do, "--default-registry") {
				t.Errorf("got %+v, want %s", row.checks[0], row.want)
			}
		})
	}
}

func TestIdentityCheck(t *testing.T) {
	c := config.Default()
	c.DataDir = "/data"
	n := &Node{Config: &c, Twin: func() string { return "" }}
	if got := n.checkIdentity(t.Context()); got != nil {
		t.Errorf("without a copy: %+v", got)
	}
	n.Twin = func() string { return "10.0.0.7:65003" }
	got := n.checkIdentity(t.Context())
	if len(got) != 1 || got[0].Level != Fail || !strings.Contains(got[0].Found, "10.0.0.7:65003") || !strings.Contains(got[0].Do, "/data/identity.key") {
		t.Errorf("with a copy: %+v", got)
	}
}

func TestPacketCheck(t *testing.T) {
	addrs := []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/10.0.0.1/tcp/1"), multiaddr.StringCast("/ip4/10.0.0.2/tcp/1"), multiaddr.StringCast("/ip4/10.0.0.2/tcp/1")}
	n := &Node{LosesLargePackets: func(_ context.Context, addr string) bool { return addr == "10.0.0.2:1" }}
	got := packetCheck(n.hostsLosingPackets(t.Context(), addrs))
	if len(got) != 1 || got[0].Level != Fail || !strings.Contains(got[0].Found, "do not reach 10.0.0.2:1,") || !strings.Contains(got[0].Do, "mtu") {
		t.Errorf("%+v", got)
	}
	if got := packetCheck(n.hostsLosingPackets(t.Context(), addrs[:1])); got != nil {
		t.Errorf("a host that is reached: %+v", got)
	}
}
