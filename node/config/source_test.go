package config

import (
	"os"
	"strings"
	"testing"
)

func TestAdviceNamesTheSettingWhereTheOperatorChangesIt(t *testing.T) {
	source := Source{File: "/m.yaml", Overridden: []string{"data-dir"}}
	for _, row := range []struct {
		name, message string
		want          string // "": unchanged
	}{
		{"end of the text", "set --bootstrap", "set `bootstrap` in /m.yaml"},
		{"two settings", "correct --zone-from, or set --zone; then restart", "correct `zone-from` in /m.yaml, or set `zone`; then restart"},
		{"list", "set --zone, --seed or --vouch", "set `zone`, `seed` or `vouch` in /m.yaml"},
		{"middle of a clause", "lower --min-free a little", "lower `min-free` a little (settings are in /m.yaml)"},
		{"overridden", "make room under --data-dir or raise --cache-size", "make room under --data-dir or raise `cache-size` in /m.yaml"},
		{"after a command", "raise it (meshd limits --help; or set --upload-limit)", "raise it (meshd limits --help; or set `upload-limit` in /m.yaml)"},
		{"after a path", "/var/lib/meshd is full: lower --cache-size", "/var/lib/meshd is full: lower `cache-size` in /m.yaml"},
		{"command of meshd", "sudo meshd setup docker --registry a.example --credentials docker", ""},
		{"code", "run `tool --registry a`", ""},
		{"other program", "podman pull --tls-verify=false", ""},
		{"quoted value", `"--zone" is no peer id`, ""},
		{"part of a name", "no such image: a.example/app--seed", ""},
		{"name with three dashes", "no such image: a.example/a---seed", ""},
		{"tag", "no such image: a.example/x:v1.--zone", ""},
		{"path", "add it to /etc/meshd/--zone", ""},
		{"value with quotes", `"a\" --zone \"" is no address`, ""},
		{"flag of the client", "admin token required (meshd: --admin-token-file)", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			want := row.want
			if want == "" {
				want = row.message
			}
			if got := source.Advice(row.message); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
			if got := (Source{}).Advice(row.message); got != row.message {
				t.Errorf("without a file: %s", got)
			}
		})
	}
	if got := source.Keys("set --bootstrap"); got != "set `bootstrap`" {
		t.Errorf("Keys: %s", got)
	}
}

func TestFaultKeepsWhatItQuotes(t *testing.T) {
	for message, want := range map[string]string{
		"--allow-peers: open /my --zone: no such file": "`allow-peers` in /m.yaml: open /my --zone: no such file",
		"--cache-size is 1 bytes":                      "`cache-size` is 1 bytes (settings are in /m.yaml)",
		"500: log in with npm --registry":              "500: log in with npm --registry",
		"500: try\n--registry":                         "500: try\n--registry",
	} {
		if got := (Source{File: "/m.yaml"}).Fault(message); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestServiceFilesAreThoseOfTheUnit(t *testing.T) {
	unit, err := os.ReadFile("../../deploy/meshd.service")
	if err != nil {
		t.Fatal(err)
	}
	want := " run --config " + ServiceFile + " --data-dir " + ServiceDataDir + " --mesh-key " + ServiceMeshKey + "\n"
	if !strings.Contains(string(unit), want) {
		t.Errorf("the unit lacks %q", want)
	}
}
