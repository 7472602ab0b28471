package unit

import (
	"slices"
	"testing"
)

// shown returns what `systemctl show` prints for a command line, in the format of systemd 252.
func shown(command, more string) string {
	return "ExecStart={ path=/usr/bin/meshd ; argv[]=" + command + " ; ignore_errors=no ; start_time=[n/a] ; stop_time=[n/a] ; pid=0 ; code=(null) ; status=0/0 }\n" + more
}

func TestParseReadsWhatSystemctlShows(t *testing.T) {
	s, ok := parse(shown("/usr/bin/meshd run --config /a.yaml --zone=flag",
		"Environment=MESHD_ZONE=variable \"NO_PROXY=a, b\" MESHD_ADMIN_ADDR=unix:/run/a\nUser=meshd\nSupplementaryGroups=docker\n"))
	if !ok || s.User != "meshd" || !slices.Equal(s.Groups, []string{"docker"}) || !slices.Contains(s.Env, "NO_PROXY=a, b") {
		t.Fatalf("%+v, %v", s, ok)
	}
	for name, want := range map[string]string{"config": "/a.yaml", "zone": "flag", "admin-addr": "unix:/run/a", "seed": ""} {
		if got := s.Setting(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestServiceWithHiddenSettingsIsNotChecked(t *testing.T) {
	for name, text := range map[string]string{
		"in a container":      shown("/usr/bin/podman --remote run meshd", ""),
		"by podman run":       shown("/usr/bin/podman run meshd", ""),
		"variable":            shown("/usr/bin/meshd run $OPTIONS", ""),
		"file with variables": shown("/usr/bin/meshd run", "EnvironmentFiles=/etc/default/meshd (ignore_errors=no)\n"),
	} {
		if s, ok := parse(text); ok && !s.hasHiddenSettings {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

// Between two starts of the node, systemd holds the port of the mirror.
func TestPortThatSystemdHoldsIsNoFault(t *testing.T) {
	const taken = "--mirror-addr: 127.0.0.1:65001 is taken by another program: bind: address already in use"
	for held, want := range map[string]string{"0": taken + "; bad key", "2": "bad key"} {
		s, _ := parse(shown("/usr/bin/meshd run", "NFileDescriptorStore="+held+"\n"))
		if got := s.faultIn(taken + "\nbad key\n"); got != want {
			t.Errorf("%s sockets: got %q, want %q", held, got, want)
		}
	}
}
