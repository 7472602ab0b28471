package api

import (
	"strings"
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
	"github.com/meshd-project/meshd/mirror/names"
	"github.com/meshd-project/meshd/node/admin/doctor"
)

func TestDoctorSaysWhatANewHostHasToList(t *testing.T) {
	var pulled []names.Record
	for _, registry := range []string{"listed.example", "b.example", "a.example", "localhost:5000"} {
		pulled = append(pulled, names.Record{Name: names.TagName(oci.Ref{Registry: registry, Repository: "app"}, "v1")})
	}
	isListed := func(ref oci.Ref) bool { return ref.Registry == "listed.example" }
	for want, pulled := range map[string][]names.Record{
		"on each new host (meshd setup registry, ":        pulled[:1],
		"`sudo meshd setup registry a.example b.example`": pulled,
	} {
		row := describeNewHosts("docker.io", pulled, isListed)
		if row.Level != doctor.OK || !strings.Contains(row.Found, want) {
			t.Errorf("got %+v, want %q", row, want)
		}
	}
}
