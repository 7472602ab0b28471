package main

import (
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/meshd-project/meshd/internal/units"
	"github.com/meshd-project/meshd/mirror/origin"
	"github.com/meshd-project/meshd/node/config"
)

// Values work as people type them: in flags, in the environment and in the file.
func TestValuesAsTyped(t *testing.T) {
	t.Setenv("HOME", "/home/me")
	hosts := func(c config.Config) any { return c.Files.Allow }
	twoHosts, err := parse(t, "--files-allow=a.example", "--files-allow=*.b.example:8443")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name, env, text string
		value           func(config.Config) any
		want            any
	}{
		{"stale", "MESHD_STALE", "30d", func(c config.Config) any { return c.Mirror.Stale }, 30 * 24 * time.Hour},
		{"tag-ttl", "MESHD_TAG_TTL", "1d12h", func(c config.Config) any { return c.Mirror.TagTTL }, 36 * time.Hour},
		{"preheat-platform", "MESHD_PREHEAT_PLATFORM", "linux/amd64, linux/arm64", func(c config.Config) any { return c.Preheat.Platforms }, []string{"linux/amd64", "linux/arm64"}},
		{"preheat-platform", "MESHD_PREHEAT_PLATFORM", "linux/amd64,linux/arm64,", func(c config.Config) any { return c.Preheat.Platforms }, []string{"linux/amd64", "linux/arm64"}},
		{"p2p-addr", "MESHD_P2P_ADDR", "0.0.0.0:65003,[::]:65003", func(c config.Config) any { return c.P2P.Addrs }, []string{"0.0.0.0:65003", "[::]:65003"}},
		{"bootstrap", "MESHD_BOOTSTRAP", "10.0.0.1:65003,mdns,file:~/peers,old", func(c config.Config) any { return c.P2P.Bootstrap }, []string{"10.0.0.1:65003", "mdns", "file:/home/me/peers,old"}},
		{"files-allow", "MESHD_FILES_ALLOW", "a.example,*.b.example:8443", hosts, hosts(twoHosts)},
		{"data-dir", "MESHD_DATA_DIR", "~/mesh", func(c config.Config) any { return c.DataDir }, "/home/me/mesh"},
		{"admin-addr", "MESHD_ADMIN_ADDR", "unix:~/admin.sock", func(c config.Config) any { return c.Admin.Addr }, "unix:/home/me/admin.sock"},
		{"registry", "MESHD_REGISTRY", "h=https://h,ca=~/ca.pem", func(c config.Config) any { return c.Origin.Registries }, []origin.Registry{{Host: "h", URL: "https://h", CA: "/home/me/ca.pem"}}},
		{"cache-size", "MESHD_CACHE_SIZE", "50Gi", func(c config.Config) any { return c.Store.CacheSize }, units.Bytes(50 << 30)},
	} {
		t.Run(row.name, func(t *testing.T) {
			check := func(where string, args ...string) {
				t.Helper()
				c, err := parse(t, args...)
				if err != nil {
					t.Fatalf("%s: %v", where, err)
				}
				if got := row.value(c); !reflect.DeepEqual(got, row.want) {
					t.Errorf("%s: got %v, want %v", where, got, row.want)
				}
			}
			check("flag", "--"+row.name, row.text)
			check("file", "--config", configFile(t, row.name+": '"+row.text+"'\n"))
			t.Setenv(row.env, row.text)
			check("environment")
		})
	}
}

func TestLogLevelInCapitals(t *testing.T) {
	for _, args := range [][]string{{"--log-level=WARN"}, {"--log-format", "JSON"}, {"--config", configFile(t, "log-level: INFO\n")}} {
		if _, err := parse(t, args...); err != nil {
			t.Errorf("%v: %v", args, err)
		}
	}
}

func TestHomeOfAServiceWithoutHOME(t *testing.T) {
	t.Setenv("HOME", "")
	c, err := parse(t, "--data-dir=~/mesh")
	if err != nil || c.DataDir == "~/mesh" || c.DataDir == "/mesh" && os.Getuid() != 0 {
		t.Errorf("%s, %v", c.DataDir, err)
	}
}

func TestBlankVariablesCountAsNotSet(t *testing.T) {
	t.Setenv("MESHD_MESH_KEY", " ")
	t.Setenv("MESHD_CACHE_SIZE", "")
	t.Setenv("MESHD_ZONNE", "fra1")
	t.Setenv("MESHD_SERVICE_HOST", "10.96.0.1") // of Kubernetes
	t.Setenv("MESHD_PORT_65001_TCP", "tcp://10.96.0.1:65001")
	blank := unsetBlankVariables()
	c, err := parse(t)
	if err != nil || c.P2P.MeshKey != "" || c.Store.CacheSize != config.Default().Store.CacheSize {
		t.Errorf("mesh key %q, cache %v, %v", c.P2P.MeshKey, c.Store.CacheSize, err)
	}
	known := map[string]bool{}
	for _, f := range settings(t) {
		known[f.Envs[0]] = true
	}
	got := strings.Join((environment{blank: blank, known: known}).warnings(), "\n")
	for text, want := range map[string]bool{
		"MESHD_MESH_KEY is blank": true, "unknown environment variable MESHD_ZONNE": true, "MESHD_SERVICE": false, "MESHD_PORT": false, "MESHD_CACHE_SIZE": false,
	} {
		if strings.Contains(got, text) != want {
			t.Errorf("%q in the warnings: %t, want %t:\n%s", text, !want, want, got)
		}
	}
}
