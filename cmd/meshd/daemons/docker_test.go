package daemons

import (
	"slices"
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
