package daemons

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func TestOnlyNewDockerKnowsReferrers(t *testing.T) {
	for _, row := range []struct {
		installed, running string
		want               bool
	}{
		{"", "", false},
		{"20.10.24+dfsg1,", "", false},
		{"29.0.4,", "29.0.4", false},
		{"29.1.3,", "", true},
		{"", "30.0.0-rc.1", true},
		{"29.8.0,", "28.5.1", false},
		{"dev,", "dev", false},
	} {
		if got := (Docker{Installed: row.installed, Version: row.running}).KnowsReferrers(); got != row.want {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}

func TestInfoOfDocker(t *testing.T) {
	var d Docker
	d.readInfo(`{"ServerVersion":"29.8.0","DriverStatus":[["driver-type","io.containerd.snapshotter.v1"]],"RegistryConfig":{
		"InsecureRegistryCIDRs":["::1/128","127.0.0.0/8","10.0.0.0/8"],"IndexConfigs":{"docker.io":{"Secure":true},"lab:5000":{"Secure":false}}}}`)
	if !d.NeedsAttestations() || !slices.Equal(d.Insecure, []string{"10.0.0.0/8", "lab:5000"}) {
		t.Errorf("got %+v", d)
	}
	if d.readInfo(`{"ServerVersion":"29.8.0","DriverStatus":[["Backing Filesystem","extfs"]]}`); d.NeedsAttestations() {
		t.Error("the classic image store needs attestations")
	}
}

func TestNetworkOfRootlessKit(t *testing.T) {
	for line, want := range map[string]Network{
		"--net=slirp4netns":                                        OwnNetwork,
		"--net=slirp4netns --disable-host-loopback":                ClosedNetwork,
		"--net=slirp4netns --disable-host-loopback --detach-netns": HostNetwork,
	} {
		if got := networkOf(strings.Fields(line), false); got != want || networkOf(strings.Fields(line), true) != HostNetwork {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}

func TestNetworkOfTheRunningRootlessDocker(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	dir := t.TempDir()
	t.Setenv("XDG_RUNTIME_DIR", dir)
	if got := rootlessNetwork(); got != NoNetwork {
		t.Errorf("without a rootless docker: %v", got)
	}
	state := filepath.Join(dir, "dockerd-rootless")
	for pid, want := range map[string]Network{strconv.Itoa(os.Getpid()): HostNetwork, "none": NoNetwork} {
		if err := errors.Join(os.MkdirAll(state, 0o700), os.WriteFile(state+"/child_pid", []byte(pid), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := rootlessNetwork(); got != want {
			t.Errorf("process %s: got %v, want %v", pid, got, want)
		}
	}
}
